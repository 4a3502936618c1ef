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

func TestAServerThatPausesInItsClimbIsNotWarm(t *testing.T) {
	for want, rates := range map[int][]float64{
		3:  {50, 52, 51, 50},
		19: {4, 8, 10, 13, 15, 15, 16, 16, 26, 43, 43, 43, 43, 43, 43, 43, 43, 43, 43, 43},
	} {
		var rounds []sample
		for !isWarm(rounds) {
			rounds = append(rounds, sample{records: rates[len(rounds)], seconds: 1, cpu: 1})
		}
		if len(rounds) != want {
			t.Errorf("%v is warm after %d rounds, want %d", rates, len(rounds), want)
		}
	}
}
