package registrycopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
)

// config is what a subject or the registry sets.
type config map[string]any

// rules are the part of a config that is copied, as a PUT names it.
type rules struct {
	Level     string `json:"compatibility,omitempty"`
	Normalize bool   `json:"normalize,omitempty"`
}

func (r rules) String() string { return fmt.Sprintf("%s normalize=%t", r.Level, r.Normalize) }

// split also returns the names of the rest.
func (c config) split() (r rules, others []string) {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		switch value := c[name]; {
		case name == "compatibilityLevel":
			r.Level, _ = value.(string)
		case name == "normalize":
			r.Normalize = value == true
		case value != nil && value != false:
			others = append(others, name)
		}
	}
	return r, others
}

func (r *Registry) readConfigs(ctx context.Context, subjects []string, into map[string]config) error {
	return readEach(subjects, into, func(subject string) (c config, err error) {
		err = r.getIfSet(ctx, "/config"+segment(subject), &c)
		return c, err
	})
}

func configEntry(subject string) string { return "registry-config/" + subject }

// CompareConfigs adds the configs of the registry and of the subjects in scope. A Copier asks the source for each subject's
// config once, and in later rounds only for a few in turn. It asks the target only for those that have changed in the source.
func (d *Difference) CompareConfigs(ctx context.Context) error {
	c := d.copier
	due := c.rotation.due(d.subjects, func(subject string) bool {
		_, known := c.configs[subject]
		return known
	})
	if err := c.source.readConfigs(ctx, append(due, ""), c.configs); err != nil {
		return err
	}
	var changed []string
	for _, subject := range append([]string{""}, d.subjects...) {
		wanted, others := c.configs[subject].split()
		if wanted != (rules{}) && wanted.String() != c.journal.Get(configEntry(subject)) {
			changed = append(changed, subject)
		}
		for _, name := range others {
			d.OtherConfigs = append(d.OtherConfigs, name+" of "+cmp.Or(subject, "the registry"))
		}
	}
	onTarget := map[string]config{}
	if err := c.target.readConfigs(ctx, changed, onTarget); err != nil {
		return err
	}
	for _, subject := range changed {
		wanted, _ := c.configs[subject].split()
		actual, _ := onTarget[subject].split()
		d.compareConfig(subject, wanted, actual)
	}
	return nil
}

// compareConfig changes a config only if it is still as the last copy has left it.
func (d *Difference) compareConfig(subject string, wanted, actual rules) {
	copied := d.copier.journal.Get(configEntry(subject))
	isDefault := actual == rules{} || subject == "" && actual == rules{Level: "BACKWARD"}
	switch {
	case actual == wanted:
		d.entries[configEntry(subject)] = wanted.String()
	case actual.String() == copied || copied == "" && isDefault:
		d.configs[subject] = wanted
	default:
		d.Kept = append(d.Kept, "the config of "+cmp.Or(subject, "the registry"))
	}
}
