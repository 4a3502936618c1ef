package settings

// Reloaded takes the dynamic values of the newer of two loaded sets of the same registrations, and all other values of the older.
// It returns the names of those others that differ, which take effect only at the next start.
func (s *Set) Reloaded(older, newer *Set) (needRestart []string, _ error) {
	for _, name := range s.order {
		st, from := s.byName[name], older.byName[name]
		switch next := newer.byName[name]; {
		case st.dynamic:
			from = next
		case next.value != from.value && (!from.found || newer.Given(name)):
			needRestart = append(needRestart, name)
		}
		st.value, st.source, st.found = from.value, from.source, from.found
	}
	return needRestart, s.parse()
}
