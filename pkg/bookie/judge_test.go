package bookie

import (
	"errors"
	"testing"

	"geminga/pkg/journal"
	"geminga/pkg/vfs"
)

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		err            error
		attempt, final action
	}{
		{nil, actNone, actNone},
		{errors.New("unknown"), actExit, actExit},
		{journal.ErrCorrupt, actRebuild, actRebuild},
		{errDiffers, actRebuild, actRebuild},
		{errDiverged, actRestart, actRestart},
		{errors.Join(ErrDamaged, errUnread), actRetry, actRebuild},
		{errors.Join(journal.ErrNoSpace, vfs.ErrTooManyOpen), actRetry, actExit},
		{errors.Join(errUnwritten, journal.ErrNoSpace), actAwaitSpace, actRestart},
		{errors.Join(ErrStore, vfs.ErrNoSpace), actAwaitSpace, actExit},
	} {
		if attempt, final := judge(c.err), judgeFinal(c.err); attempt != c.attempt || final != c.final {
			t.Errorf("%v: actions %d and %d, want %d and %d", c.err, attempt, final, c.attempt, c.final)
		}
	}
}
