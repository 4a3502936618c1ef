package bookied

import (
	"strings"
	"testing"

	"geminga/pkg/storage/ledger"
)

// A record of the only replica of a group is damaged. The command says what is left, and changes nothing until it is told to;
// then the bookie serves the group again.
func TestSalvage(t *testing.T) {
	dir := filled(t)
	flip(t, dir, "entry 3 xxx")
	before := sums(t, dir)
	look := []string{"salvage", "--group", "1", "--data", dir}
	out, notes, code := run(t, look...)
	for _, says := range []string{
		"records 13 to 13 of its log are lost", "10      3     -", "11      2     3 to 7", "12      0     -",
	} {
		if !strings.Contains(out, says) {
			t.Errorf("%q is not in\n%s", says, out)
		}
	}
	if code != exitDamage || !strings.Contains(notes, "nothing was changed") {
		t.Errorf("exit code %d, %q", code, notes)
	}
	sameSums(t, dir, before)
	if again, notes, code := run(t, append(look, "--accept-loss")...); code != 0 || again != out ||
		!strings.Contains(notes, "begins again") {
		t.Errorf("exit code %d, %q %s", code, notes, again)
	}
	if out, notes, code := run(t, "inspect", "ledgers", "--data", dir); code != 0 {
		t.Errorf("afterwards: exit code %d, %q %s", code, notes, out)
	}
	before = sums(t, dir)
	if _, notes, code := run(t, append(look, "--accept-loss")...); code != exitUnreadable ||
		!strings.Contains(notes, "there is nothing to salvage") {
		t.Errorf("once more: exit code %d, %q", code, notes)
	}
	sameSums(t, dir, before)
	_, addr := initDir(t)
	r := start(t, dir, addr)
	r.execute(appendOf(11, 1, 3, []byte("goes on")))
	r.execute(appendOf(10, 1, 4, []byte("goes on")))
	r.execute(ledger.Command{Op: ledger.OpDelete, Ledger: 12})
	r.stop()
}
