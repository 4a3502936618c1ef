package kafkajava

import "slices"

const (
	warmSeconds, maxWarmRounds = 4, 45
	// A server is warm when neither its best rate nor its best CPU time has improved by more than steadyShare in the second half of
	// its warm-up. A JVM often pauses for several rounds, and then goes on improving.
	steadyShare = 0.1
	// A JVM is not warm while its compilers take more than maxCompiling of a core.
	maxCompiling = 0.1
)

func (s *series) warmingTurn(at *server) turn {
	return turn{server: at, client: s.client, copies: s.Copies, seconds: warmSeconds, warming: true}
}

func (s *series) warm(r *result, at *server) error {
	if r.key == "first" { // it would write a backlog each time, and the other rows warm up what it uses
		return nil
	}
	var rounds []sample
	for range maxWarmRounds {
		got, err := s.take(r, s.warmingTurn(at), "warming up")
		rounds = append(rounds, got)
		if err != nil || isWarm(rounds) {
			return err
		}
	}
	r.unsteady = append(r.unsteady, at.name+" was not steady after its warm-up")
	return nil
}

func isWarm(rounds []sample) bool {
	last := len(rounds) - 1
	if last < 2 || rounds[last].stillCompiles() {
		return false
	}
	half := min(last-2, last/2) + 1
	return !slices.ContainsFunc(rounds[half:], func(later sample) bool { return later.improvesOn(rounds[:half]) })
}

func (s sample) stillCompiles() bool { return s.compiling > maxCompiling*s.seconds }

func (s sample) improvesOn(earlier []sample) bool {
	rate, cost := earlier[0].rate(), earlier[0].cost()
	for _, e := range earlier {
		rate, cost = max(rate, e.rate()), min(cost, e.cost())
	}
	return s.rate() > (1+steadyShare)*rate || s.cost() < (1-steadyShare)*cost
}
