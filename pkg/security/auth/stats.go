package auth

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// Stats count since the start.
type Stats struct {
	Outcomes      []Outcome // only ever appended to
	ExpiredTokens int64
	// TokensByMinutesLeft counts accepted tokens by ExpiryBounds. Those that never expire are in the last bucket.
	TokensByMinutesLeft [len(expiryTable) + 1]int64
	MinutesLeft         float64
}

// Outcome counts the verdicts of one kind. Nothing in it comes from a client.
type Outcome struct {
	Provider, Method string
	Reason           string // Pulsar's error code; "": accepted
	Count            int64
}

var expiryTable = [...]float64{5, 10, 60, 240, 1440, 10080, 20160, 43200, 129600, 259200, 388800, 525600}

// ExpiryBounds returns the bounds of Pulsar's buckets, in minutes.
func ExpiryBounds() []float64 { return slices.Clone(expiryTable[:]) }

type counters struct {
	mu    sync.Mutex
	stats Stats
}

// Stats returns a copy of the counters.
func (a *Authenticator) Stats() Stats {
	a.counters.mu.Lock()
	defer a.counters.mu.Unlock()
	s := a.counters.stats
	s.Outcomes = slices.Clone(s.Outcomes)
	return s
}

func (c *counters) count(p Provider, who Principal, err error) {
	kind := Outcome{Provider: p.Name(), Method: p.Method(), Reason: reason(p, err)}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.stats
	i := slices.IndexFunc(s.Outcomes, func(o Outcome) bool { return o.Provider == kind.Provider && o.Reason == kind.Reason })
	if i < 0 {
		i, s.Outcomes = len(s.Outcomes), append(s.Outcomes, kind)
	}
	s.Outcomes[i].Count++
	switch {
	case kind.Method != MethodToken:
	case errors.Is(err, ErrExpired):
		s.ExpiredTokens++
	case err != nil:
	case who.Expires.IsZero():
		s.TokensByMinutesLeft[len(expiryTable)]++
	default:
		left := max(0, time.Until(who.Expires).Minutes())
		bucket, _ := slices.BinarySearch(expiryTable[:], left)
		s.TokensByMinutesLeft[bucket]++
		s.MinutesLeft += left
	}
}

// reasonTable has Pulsar's error codes. The first match counts, and a nil error matches any.
var reasonTable = []struct {
	provider string
	err      error
	code     string
}{
	{nameTLS, errNoRole, "INVALID_CN"},
	{nameTLS, nil, "INVALID_CERTS"},
	{nameBasic, errNoPassword, "INVALID_AUTH_DATA"},
	{nameBasic, errPassword, "INVALID_TOKEN"},
	{nameStored, ErrUnavailable, "UNKNOWN"},
	{nameStored, nil, "INVALID_TOKEN"},
	{nameToken, errNoToken, "INVALID_AUTH_DATA"},
	{nameToken, errAudience, "INVALID_AUDIENCES"},
	{nameToken, nil, "INVALID_TOKEN"},
	{nameOpenID, errNoToken, "ERROR_DECODING_JWT"},
	{nameOpenID, errMalformed, "ERROR_DECODING_JWT"},
	{nameOpenID, errIssuer, "UNSUPPORTED_ISSUER"},
	{nameOpenID, errAlgorithm, "ALGORITHM_MISMATCH"},
	{nameOpenID, errSignature, "ERROR_VERIFYING_JWT_SIGNATURE"},
	{nameOpenID, errKeyID, "ERROR_RETRIEVING_PUBLIC_KEY"},
	{nameOpenID, ErrUnavailable, "ERROR_RETRIEVING_PUBLIC_KEY"},
	{nameOpenID, ErrExpired, "EXPIRED_JWT"},
	{nameOpenID, nil, "INVALID_JWT_CLAIM"},
}

func reason(p Provider, err error) string {
	if err == nil {
		return ""
	}
	for _, r := range reasonTable {
		if r.provider == p.Name() && (r.err == nil || errors.Is(err, r.err)) {
			return r.code
		}
	}
	return "UNKNOWN"
}
