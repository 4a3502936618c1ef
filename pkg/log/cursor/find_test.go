package cursor_test

import (
	"strconv"
	"testing"
	"testing/synctest"

	"geminga/pkg/log/cursor"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/logtest"
)

// Entries "0", "1", … over several ledgers: every border is found, and the part that is left begins before it and is no
// longer than asked for.
func TestBisect(t *testing.T) {
	const entries = 40
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, entries, 7)
		all := n.Results()
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest, Inclusive: true})
		for _, least := range []int64{0, 1, 6, 100} {
			for border := range entries + 1 {
				var got ledger.Position
				reads := 0
				logtest.On(n.Sub, func() {
					c.Bisect(least, func(payload []byte) bool {
						reads++
						i, err := strconv.Atoi(string(payload))
						return err == nil && i < border
					}, func(p ledger.Position, err error) {
						got = p
						if err != nil {
							t.Error(err)
						}
					})
				})
				synctest.Wait()
				at := 0
				for at < entries && all[at].Pos.Less(got) {
					at++
				}
				if at > border || int64(at) < int64(border)-least || least == 100 && (at > 0 || reads > 0) || reads > 6 {
					t.Errorf("border %d, least %d: %d after %d reads", border, least, at, reads)
				}
			}
		}
		logtest.On(n.Sub, func() { c.Close(nil) })
		logtest.On(n.Sub, func() {
			c.Bisect(0, nil, func(_ ledger.Position, err error) {
				if err == nil {
					t.Error("closed cursor")
				}
			})
		})
	})
}

func TestBisectOfNothing(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 0, 7)
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest, Inclusive: true})
		done := 0
		logtest.On(n.Sub, func() {
			c.Bisect(0, nil, func(_ ledger.Position, err error) {
				done++
				if err != nil {
					t.Error(err)
				}
			})
		})
		if done != 1 {
			t.Errorf("done %d times", done)
		}
	})
}
