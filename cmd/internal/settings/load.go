package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
)

// Sources are where values come from, weakest first.
type Sources struct {
	File    string   // path of a key=value file, or empty
	Environ []string // as os.Environ; the variables with PulsarPrefix are weaker than the file
	Sets    []string // name=value, from --set
	Strict  bool     // a name of the file that nobody knows is an error
}

// Report names what was given and has no effect.
type Report struct {
	Unknown     []string // neither ours nor of the system whose files we read: perhaps a typo
	Unsupported []string // of that system, and not here
	Changed     []string // those of Unsupported whose value is not that system's default
	Doubts      []string // what probably does not do what its author meant, each with its place
}

// Log warns of what has no effect. daemon is the program's name.
func (r Report) Log(log *slog.Logger, daemon string) {
	for _, doubt := range r.Doubts {
		log.Warn(doubt)
	}
	if len(r.Unknown) > 0 {
		log.Warn("settings that nobody knows; are they misspelled? With --strict-config they end "+daemon, "names", r.Unknown)
	}
	if len(r.Unsupported) > 0 {
		log.Warn("settings of Pulsar that "+daemon+" does not have are ignored; changed are those not at Pulsar's default",
			"count", len(r.Unsupported), "changed", r.Changed)
	}
}

// Load applies the sources and parses every value. An empty value is the default.
//
// The error joins all bad values and all unknown names from --set or the environment. The file may have been written for
// another system, so its unknown names are errors only with Strict. Other settings without effect go into the report,
// except that one which promises protection (see Foreign) is always an error.
func (s *Set) Load(src Sources) (Report, error) {
	given, err := readFile(src.File)
	if err != nil {
		return Report{}, err
	}
	l := loading{set: s}
	for i := range given {
		given[i].mayBeUnknown = !src.Strict
	}
	inFile := slices.Clone(given)
	for _, kv := range src.Environ {
		name, value, ok := strings.Cut(kv, "=")
		if name, found := strings.CutPrefix(name, EnvPrefix); ok && found && !ofCommandLine(name) {
			given = append(given, line{name: name, value: value, source: "environment " + EnvPrefix + name})
		}
	}
	for _, kv := range src.Sets {
		name, value, ok := strings.Cut(kv, "=")
		if !ok {
			l.fault("--set %s: want name=value", Redact(kv))
			continue
		}
		given = append(given, line{name: strings.TrimSpace(name), value: value, source: "--set"})
	}
	given = append(l.pulsarVariables(src.Environ, given), given...)
	l.named = s.byGivenName(given)
	l.doubtLines(inFile)
	l.doubtBareVariables(src.Environ, given)
	l.hideStraySecrets(given)
	for _, g := range given {
		l.assign(g)
	}
	l.errs = append(l.errs, s.parse())
	return l.report(), errors.Join(l.errs...)
}

// Overlay takes the values of a loaded set of the same registrations, puts stored ones on top and parses all of them.
// The error joins all faults; ErrNotDynamic is among them for a setting that can only be read at the start.
func (s *Set) Overlay(loaded *Set, stored map[string]string) error {
	for name, st := range s.byName {
		st.value, st.source = loaded.byName[name].value, loaded.byName[name].source
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		st := s.byName[name]
		if st == nil || !st.dynamic {
			errs = append(errs, fmt.Errorf("%w: %s: %w", ErrBadSetting, name, ErrNotDynamic))
			continue
		}
		st.value, st.source = strings.TrimSpace(stored[name]), fromStored
	}
	return errors.Join(append(errs, s.parse())...)
}

func (s *Set) parse() error {
	var errs []error
	for _, name := range s.order {
		st := s.byName[name]
		if err := st.parse(st.value); err != nil {
			if st.secret {
				err = errors.New("its value is not of the right form")
			}
			errs = append(errs, fmt.Errorf("%w: %s (%s): %w", ErrBadSetting, name, st.source, err))
		}
	}
	return errors.Join(errs...)
}

// line is one name=value and its source.
type line struct {
	name, value, source string
	mayBeUnknown        bool // it may have been written for another system
}

// loading is one call of Load.
type loading struct {
	set         *Set
	named       map[string]*Setting
	doubts      []string
	errs        []error
	unknown     map[string]struct{}
	unsupported map[string]bool // and whether the last value differs from the default there
}

func (l *loading) fault(format string, args ...any) {
	l.errs = append(l.errs, fmt.Errorf("%w: %w", ErrBadSetting, fmt.Errorf(format, args...)))
}

func (l *loading) doubt(format string, args ...any) {
	l.doubts = append(l.doubts, fmt.Sprintf(format, args...))
}

func (l *loading) assign(g line) {
	value := strings.TrimSpace(g.value)
	if st := l.named[g.name]; st != nil {
		st.value, st.source = value, g.source
		if value == "" && !st.keepEmpty {
			st.value, st.source = st.Default, fromDefault
		}
		return
	}
	foreign, def, protects := l.set.foreign.find(g.name)
	changed := value != "" && value != def
	switch {
	case foreign && protects && changed:
		l.fault("%s: %s is not supported, and without it there would be less protection than asked for; remove it to go on", g.source,
			Redact(g.name+"="+value))
	case foreign:
		if l.unsupported == nil {
			l.unsupported = map[string]bool{}
		}
		l.unsupported[g.name] = changed
	case !g.mayBeUnknown:
		hint := ""
		if meant := l.set.suggest(g.name); meant != "" {
			hint = ", perhaps " + meant + " is meant"
		}
		l.fault("%s: unknown name %s%s", g.source, g.name, hint)
	default:
		if l.unknown == nil {
			l.unknown = map[string]struct{}{}
		}
		l.unknown[g.name] = struct{}{}
	}
}

func (l *loading) report() Report {
	r := Report{
		Unknown: slices.Sorted(maps.Keys(l.unknown)), Unsupported: slices.Sorted(maps.Keys(l.unsupported)), Doubts: l.doubts,
	}
	for _, name := range r.Unsupported {
		if l.unsupported[name] {
			r.Changed = append(r.Changed, name)
		}
	}
	return r
}

// ofCommandLine reports whether a variable with EnvPrefix is for the geminga command, which may run in the same shell.
func ofCommandLine(name string) bool { return name == "CONTEXT" || name == "URL" || name == "TOKEN" }
