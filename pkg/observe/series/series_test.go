package series

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
)

func at(seconds int) time.Time { return time.Unix(1_000_000+int64(seconds), 0) }

func TestMeter(t *testing.T) {
	var m Meter
	for s := range 25 {
		m.Add(at(s), 3, 300)
	}
	for _, c := range []struct {
		second int
		rate   float64
	}{{3600, 0}, {25, 3}, {29, 3}, {30, 1.5}, {39, 1.5}, {40, 0}} { // the first read must not change the others
		if got, want := m.Read(at(c.second)), (Flow{75, 7500, c.rate, 100 * c.rate}); got != want {
			t.Errorf("at %d s: %+v, want %+v", c.second, got, want)
		}
	}
	var young Meter
	young.Add(at(0), 8, 0)
	if a, b := young.Read(at(0)).Rate, young.Read(at(4)).Rate; a != 8 || b != 2 {
		t.Errorf("in the first window: %v, %v", a, b)
	}
}

func TestHistogram(t *testing.T) {
	var h Histogram
	h.At(at(0)).AddLatency(time.Millisecond, 2)
	h.At(at(59)).AddLatency(time.Hour, 1)
	h.At(at(60)).AddLatency(time.Millisecond+1, 4)
	for second, want := range map[int][maxBuckets]int64{119: {1: 2, 9: 1}, 120: {2: 4}, 180: {}} {
		if d := h.Read(at(second)); d.Recent.Counts != want || d.Total.Count() != 7 || math.Abs(d.Total.Sum-3600.006) > 1e-6 {
			t.Errorf("at %d s: %+v", second, d)
		}
	}
}

func TestSummary(t *testing.T) {
	var s Summary
	for ms := range 1000 {
		s.Add(at(0), time.Duration(ms+1)*time.Millisecond, 2)
	}
	quantiles, values := []float64{0, 0.5, 0.99, 1}, make([]float64, 6)
	s.Fill(at(119), quantiles, values)
	for i, want := range []float64{1001000, 2000, 1, 500, 990, 1000} {
		if !(math.Abs(values[i]-want) <= want/32) {
			t.Errorf("value %d is %v, want %v", i, values[i], want)
		}
	}
	s.Add(at(0), math.MaxInt64, 1)
	s.Add(at(0), -1, 1)
	s.Fill(at(120), quantiles, values)
	if values[1] != 2002 || !math.IsNaN(values[3]) {
		t.Errorf("two periods later: %v", values)
	}
}

type row struct {
	space, name string
	n           int
}

func TestTable(t *testing.T) {
	read := func(r *row) int { return r.n }
	level := func(limit int, name func(*row) string) Level[row] {
		return Level[row]{
			Limit: limit, Attributes: func(r *row) []attribute.KeyValue { return []attribute.KeyValue{attribute.String("k", name(r))} },
		}
	}
	table := Table[row]{
		Columns: []Column[row]{
			Counter("count", "", "", read), Gauge("sum", "", "", read), Gauge("max", "", "", read).By(Max),
			Gauge("alone", "", "", read).By(Alone),
		},
		Levels: []Level[row]{
			level(1, func(r *row) string { return r.name }), level(1, func(r *row) string { return r.space }),
			level(0, func(*row) string { return "*" }),
		},
		ID: func(r *row) ID { return ID{Detail: r.name} },
	}
	steps := []struct {
		what string
		rows []row
		want string // count, sum, max, alone
	}{
		{
			"beyond the limits", []row{
				{"X", "a", 1}, {"X", "b", 2}, {"Y", "c", 4}, {"X", "d", 8}, {"Z", "e", 16},
			}, "*[20 20 16] X[10 10 8] a[1 1 1 1]",
		},
		{"a counter does not fall", []row{{"X", "b", 3}, {"X", "a", 2}}, "X[11 3 3] a[2 2 2 2]"},
		{"a new row", []row{{"X", "b", 3}, {"X", "a", 2}, {"X", "f", 1}}, "X[12 4 3] a[2 2 2 2]"},
		{"one that moves up counts once", []row{{"X", "b", 5}, {"X", "f", 1}}, "X[12 1 1] b[2 5 5 5]"},
		{"not UTF-8", []row{{"X", "g\xff", 1}}, "g\uFFFD[1 1 1 1]"},
		{"none", nil, ""},
	}
	var collected [][]Family
	for i, s := range steps {
		collected = append(collected, table.Collect(at(i), s.rows))
	}
	for i, s := range steps {
		values := map[string][]float64{}
		for _, f := range collected[i] {
			for p := range f.Points {
				k, _ := p.Attributes.Value("k")
				values[k.AsString()] = append(values[k.AsString()], p.Values...)
			}
		}
		var got []string
		for k, v := range values {
			got = append(got, fmt.Sprint(k, v))
		}
		slices.Sort(got)
		if strings.Join(got, " ") != s.want {
			t.Errorf("%s: %s, want %s", s.what, got, s.want)
		}
	}
	if len(table.members)+len(table.order) > 0 {
		t.Error("rows that are gone are remembered")
	}
}
