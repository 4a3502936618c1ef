package declare

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"geminga/pkg/cli/session"
)

// problems collects all that is wrong, so that one run reports it. Any goroutine.
type problems struct {
	mu   sync.Mutex
	list []problem
}

type problem struct {
	at   place
	text string
	code session.Code
}

func (ps *problems) addf(at place, format string, args ...any) {
	ps.add(at, session.Invalidf(format, args...))
}

// add reports whether there is an error.
func (ps *problems) add(at place, err error) bool {
	if err == nil {
		return false
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.list = append(ps.list, problem{at, err.Error(), session.CodeOf(err)})
	return true
}

func (p problem) String() string {
	if p.at.file == "" {
		return p.text
	}
	return p.at.String() + ": " + p.text
}

func (ps *problems) sorted() []problem {
	slices.SortFunc(ps.list, func(a, b problem) int {
		return cmp.Or(cmp.Compare(a.at.file, b.at.file), cmp.Compare(a.at.line, b.at.line), cmp.Compare(a.text, b.text))
	})
	return slices.CompactFunc(ps.list, func(a, b problem) bool { return a.String() == b.String() })
}

// report prints the problems, and returns an error that counts them.
func (ps *problems) report(s *session.Session) error {
	const most = 50
	list := ps.sorted()
	ps.list = list
	if len(list) == 0 {
		return nil
	}
	code := list[0].code
	if code == session.Failed {
		code = session.Usage
	}
	if len(list) == 1 {
		return session.Fail(code, fmt.Errorf("%s", list[0]), "")
	}
	for _, p := range list[:min(most, len(list))] {
		s.Err.Line("%s", s.Err.Inline(p.String()))
	}
	return session.Fail(code, fmt.Errorf("there are %d problems, so nothing was changed", len(list)), "")
}

// firstError returns one of the problems, or nil.
func (ps *problems) firstError() error {
	if len(ps.list) == 0 {
		return nil
	}
	return session.Fail(ps.list[0].code, fmt.Errorf("%s", ps.list[0]), "")
}
