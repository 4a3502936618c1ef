package stats

import (
	"geminga/pkg/observe/series"
	"geminga/pkg/security/auth"
)

type outcomeRow struct {
	auth.Outcome
	serial uint64
}

type tokensRow struct{ auth.Stats }

func (r outcomeRow) id() series.ID { return series.ID{Serial: r.serial} }
func (r tokensRow) id() series.ID  { return series.ID{} }

// tokensRows is empty while authentication is off.
func (r *snapshot) tokensRows() []tokensRow {
	if r.opts.Authenticator == nil {
		return nil
	}
	return []tokensRow{{r.opts.Authenticator.Stats()}}
}

func (r *outcomeRow) count() int64     { return r.Count }
func (r *outcomeRow) provider() string { return r.Provider }
func (r *outcomeRow) method() string   { return r.Method }
func (r *outcomeRow) reason() string   { return r.Reason }
func (r *tokensRow) expired() int64    { return r.ExpiredTokens }

func (r *outcomeRow) result() string {
	if r.Reason == "" {
		return "success"
	}
	return "failure"
}

// outcomeRows are those with one result; "": all.
func outcomeRows(result string) func(*snapshot) []outcomeRow {
	return func(r *snapshot) (rows []outcomeRow) {
		for _, stats := range r.tokensRows() {
			for i, o := range stats.Outcomes {
				if row := (outcomeRow{o, uint64(i)}); result == "" || result == row.result() {
					rows = append(rows, row)
				}
			}
		}
		return rows
	}
}

const expiredTokensHelp = "Tokens refused because they have expired."

func (tb *tableBuilder) authenticationTables() []table {
	tables := []table{
		newTable(tb, outcomeRows(""), labelling[outcomeRow]{always: []label[outcomeRow]{
			textLabel("pulsar.authentication.provider", (*outcomeRow).provider),
			textLabel("pulsar.authentication.method", (*outcomeRow).method),
			textLabel("pulsar.authentication.result", (*outcomeRow).result),
			textLabel("pulsar.authentication.error", (*outcomeRow).reason),
		}}, series.Counter("pulsar.authentication.operation.count", "{operation}", "Credentials accepted or refused.",
			(*outcomeRow).count)),
		newTable(tb, (*snapshot).tokensRows, labelling[tokensRow]{},
			series.Counter("pulsar.authentication.token.expired.count", "{token}", expiredTokensHelp, (*tokensRow).expired),
			timeLeft("pulsar.authentication.token.expiry.duration", "s", 60)),
	}
	if tb.opts.Metrics.NoClassic {
		return tables
	}
	labels := []label[outcomeRow]{
		fixedLabel[outcomeRow]("cluster", tb.opts.ClusterName),
		textLabel("provider_name", (*outcomeRow).provider), textLabel("auth_method", (*outcomeRow).method),
	}
	return append(tables,
		newTable(tb, outcomeRows("success"), labelling[outcomeRow]{always: labels},
			classicCounter("pulsar_authentication_success_total", "Credentials accepted.", (*outcomeRow).count)),
		newTable(tb, outcomeRows("failure"), labelling[outcomeRow]{always: append(labels, textLabel("reason", (*outcomeRow).reason))},
			classicCounter("pulsar_authentication_failures_total", "Credentials refused.", (*outcomeRow).count)),
		newTable(tb, (*snapshot).tokensRows,
			labelling[tokensRow]{always: []label[tokensRow]{fixedLabel[tokensRow]("cluster", tb.opts.ClusterName)}},
			classicCounter("pulsar_expired_token_total", expiredTokensHelp, (*tokensRow).expired),
			timeLeft("pulsar_expiring_token_minutes", "min", 1).To(series.OnlyPrometheus)))
}

func timeLeft(name, unit string, perMinute float64) series.Column[tokensRow] {
	bounds := auth.ExpiryBounds()
	for i := range bounds {
		bounds[i] *= perMinute
	}
	return series.Column[tokensRow]{
		Desc: series.Desc{
			Name: name, Unit: unit, Help: "Time that accepted tokens had left.", Kind: series.KindHistogram, Float: true, Bounds: bounds,
		},
		Merge: series.Growth,
		Read: func(r *tokensRow, values []float64) {
			values[0] = r.MinutesLeft * perMinute
			for i, n := range r.TokensByMinutesLeft {
				values[i+1] = float64(n)
			}
		},
	}
}
