package eventloop

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestOneCauseDoesNotHideAnother(t *testing.T) {
	var out strings.Builder
	var limit LogLimit
	log, start := slog.New(slog.NewTextHandler(&out, nil)), time.Now()
	for i, step := range []struct {
		at         time.Duration
		text, err  string
		wantSuffix string // empty: no line
	}{
		{0, "refused", "expired 5s ago", `error="expired 5s ago"`},
		{0, "refused", "expired 5s ago", ""},
		{0, "refused", "expired 61s ago", ""},
		{time.Second, "refused", "unsigned", "error=unsigned suppressed=2"},
		{time.Second, "closed", "unsigned", "error=unsigned"},
		{time.Second, "refused", "expired 7s ago", ""},
		{time.Second, "refused", "fourth", "error=fourth suppressed=1"},
		{Interval - 1, "refused", "fifth", ""},
		{Interval, "refused", "unsigned", ""},
		{Interval, "refused", "fifth", "error=fifth suppressed=2"},
		{Interval + time.Second, "refused", "unsigned", "error=unsigned"},
	} {
		out.Reset()
		limit.Warn(log, start.Add(step.at), step.text, "client", strings.Repeat("x", i), "error", errors.New(step.err))
		line := strings.TrimSpace(out.String())
		if (line == "") != (step.wantSuffix == "") || !strings.HasSuffix(line, step.wantSuffix) {
			t.Errorf("step %d logs %q, want the end %q", i, line, step.wantSuffix)
		}
	}
}
