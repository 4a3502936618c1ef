package settings

import "strings"

// Prefix registers a setting whose value must stand before the names of some others, as Pulsar's tokenSettingPrefix does.
func (s *Set) Prefix(name, doc string, of ...*Setting) {
	prefix := s.add(name, "", doc, func(string) error { return nil })
	for _, st := range of {
		st.prefix = prefix
	}
}

// givenAs is the name by which the setting is set.
func (st *Setting) givenAs() string {
	if st.prefix == nil {
		return st.Name
	}
	return st.prefix.value + st.Name
}

// byGivenName returns the settings by the names that they have under the prefixes among given.
func (s *Set) byGivenName(given []line) map[string]*Setting {
	named := make(map[string]*Setting, len(s.byName))
	for _, st := range s.byName {
		for i := 0; st.prefix != nil && i < len(given); i++ {
			if given[i].name == st.prefix.Name {
				st.prefix.value = strings.TrimSpace(given[i].value)
			}
		}
		named[st.givenAs()] = st
	}
	return named
}
