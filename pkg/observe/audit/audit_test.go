package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/testkit/bubble"
)

type line struct {
	Role, Resource, Outcome string
	Count                   int
}

func linesOf(t *testing.T, log *bytes.Buffer) (all []line) {
	for text := range strings.Lines(log.String()) {
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatal(err)
		}
		all = append(all, l)
	}
	return all
}

func TestAFloodOfRefusalsIsSummedUpAndHidesNothingElse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		trail := New(slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})))
		write := func(role string, port, topic int, outcome Outcome) {
			from := Source{Role: role, Remote: fmt.Sprint("192.0.2.1:", port)}
			trail.Write(Record{Source: from, Resource: fmt.Sprint(topic), Outcome: outcome})
		}
		for i := range 10_000 {
			write("flood", i, i%5000, Denied)
		}
		write("quiet", 1, 1, Denied)
		for i := range 10_000 {
			write(fmt.Sprint("many", i), 1, 1, Denied)
		}
		for range 50 {
			write("flood", 1, 1, Done)
		}
		time.Sleep(window)
		synctest.Wait()
		lines, counts := linesOf(t, &log), map[string]int{}
		for _, l := range lines {
			counts[l.Outcome] += l.Count
			counts[l.Role+" "+l.Outcome] += l.Count
		}
		if counts["denied"] != 20_001 || counts["flood denied"] != 10_000 || counts["quiet denied"] != 1 || counts["done"] != 50 {
			t.Errorf("the counts are wrong: %d refusals, %d of the flood", counts["denied"], counts["flood denied"])
		}
		if most := 50 + 2*maxPerCaller + maxCallers + 2; len(lines) > most {
			t.Errorf("%d lines, want at most %d", len(lines), most)
		}
		log.Reset()
		write("flood", 1, 1, Denied)
		if got := linesOf(t, &log); len(got) != 1 {
			t.Errorf("the first refusal of the next minute gives %v", got)
		}
		trail.Flush()
	})
}

func TestDifference(t *testing.T) {
	type object = map[string]any
	for _, c := range []struct {
		before, after any
		want          string
	}{
		{object{"a": 1, "b": 2}, object{"a": 1, "b": 3, "c": 4}, `{"b":2} {"b":3,"c":4}`},
		{object{"a": object{"x": 1, "y": 2}}, object{"a": object{"y": 2}}, `{"a":{"x":1}} {"a":{}}`},
		{object{"a": []int{1}}, object{"a": []int{1, 2}}, `{"a":[1]} {"a":[1,2]}`},
		{object(nil), object{"a": 1}, `{} {"a":1}`},
		{3, 5, `3 5`},
	} {
		if got := Difference("", c.before, c.after); got.Old+" "+got.New != c.want {
			t.Errorf("%v to %v: %+v, want %s", c.before, c.after, got, c.want)
		}
	}
}
