package kafkajava

import (
	"fmt"
	"testing"
)

func TestRowsThatReadABacklogFollowTheRowThatWritesIt(t *testing.T) {
	for asked, want := range map[string]string{"again": "[write again]", "catch-up": "[write catch-up]", "steady": "[steady]"} {
		s := &series{Options: Options{Rows: []string{asked}}}
		err := s.choose()
		var keys []string
		for _, r := range s.results {
			keys = append(keys, r.key)
		}
		if fmt.Sprint(keys) != want || err != nil {
			t.Errorf("%s runs %v, want %s: %v", asked, keys, want, err)
		}
	}
}
