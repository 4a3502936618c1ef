package settings

import "strconv"

// Derived says that the daemon may lower the default with Set.Lower. Unless the setting was given, Print writes its line as a
// comment, so that a printed file does not fix the value.
func (st *Setting) Derived() *Setting {
	st.derived = true
	return st
}

// Given reports whether a file, the environment or a flag has set a value.
func (s *Set) Given(name string) bool {
	st := s.byName[name]
	return st.source != fromDefault && !st.found
}

// Lower replaces the default of a loaded setting with n, if n is smaller or the default is empty. A value that was given stays.
// reason is shown as the source. n must be within the setting's range.
func (s *Set) Lower(name string, n int, reason string) {
	st := s.byName[name]
	if def, err := strconv.Atoi(st.Default); s.Given(name) || err == nil && def <= n {
		return
	}
	s.Derive(name, strconv.Itoa(n), reason)
}

// Derive gives a loaded setting a value that the daemon has found out, and that must be valid. reason is shown as the source.
func (s *Set) Derive(name, value, reason string) {
	st := s.byName[name]
	st.value, st.source, st.found = value, reason, true
	_ = st.parse(st.value) // the caller promises a valid value
}

// Lowered returns name=value for each setting that Lower has changed for a reason.
func (s *Set) Lowered(reason string) (all []string) {
	for _, name := range s.order {
		if st := s.byName[name]; st.found && st.source == reason {
			all = append(all, name+"="+st.value)
		}
	}
	return all
}
