package cli

import "testing"

func TestARestoreLeavesTheGapThatIsAskedFor(t *testing.T) {
	t.Parallel()
	b := startWithStore(t, t.TempDir())
	b.ok("topics", "create", "clicks", "--kafka")
	b.run(0, numbers(1, 4), "produce", "clicks")
	id := decoded[backup](b.user, "backup").ID
	for gap, offsets := range map[string]string{"0": "0 0 4 5", "100": "0 0 104 105"} {
		b.ok("restore", id, "--topic", "clicks", "--as", "gap"+gap, "--offset-gap", gap)
		b.ok("produce", "gap"+gap, "new")
		b.shows("PARTITION FIRST LAST NEXT\n"+offsets, "topics", "offsets", "gap"+gap)
	}
	b.ok("restore", id, "--topic", "clicks", "--as", "gap100", "--offset-gap", "100")
	b.fails(6, "another gap in offsets than 7", "restore", id, "--topic", "clicks", "--as", "gap100", "--offset-gap", "7")
	for gap, words := range map[string]string{"": "is empty", "1k": "takes a number", "-1": "between 0 and"} {
		b.fails(2, words, "restore", id, "--topic", "clicks", "--as", "bad", "--offset-gap="+gap)
	}
}
