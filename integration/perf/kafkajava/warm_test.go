package kafkajava

import "testing"

func TestAServerIsWarmOnlyWhenItHasStoppedClimbing(t *testing.T) {
	for name, c := range map[string]struct {
		rates           []float64 // the last one goes on
		compiling, want int       // rounds
	}{
		"steady":         {rates: []float64{50, 52, 51}, want: 3},
		"a pause":        {rates: []float64{4, 8, 10, 13, 15, 15, 16, 16, 26, 43}, want: 19},
		"one bad round":  {rates: []float64{2, 5, 7, 8, 10, 14, 7, 30}, want: 15},
		"busy compilers": {rates: []float64{50}, compiling: 7, want: 8},
	} {
		var rounds []sample
		for !isWarm(rounds) {
			round := sample{records: c.rates[min(len(rounds), len(c.rates)-1)], seconds: 1, cpu: 1}
			if len(rounds) < c.compiling {
				round.compiling = 0.5
			}
			rounds = append(rounds, round)
		}
		if len(rounds) != c.want {
			t.Errorf("%s: warm after %d rounds, want %d", name, len(rounds), c.want)
		}
	}
}
