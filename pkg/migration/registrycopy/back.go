package registrycopy

import (
	"cmp"
	"context"
	"fmt"
	"strings"
)

// Return is what clients have registered in the target, and the source lacks.
type Return struct {
	Missing   []string // Apply adds these
	Conflicts []string // the source has the version or its id for another schema

	copier   *Copier
	add      []version
	subjects map[string]bool // in scope, or referred to
}

// Back finds the target's versions that the source lacks, in the subjects in scope and in those that they refer to.
func (c *Copier) Back(ctx context.Context, inScope func(subject string) bool) (*Return, error) {
	target, source, err := c.readBoth(ctx)
	if err != nil {
		return nil, err
	}
	needed := map[key]bool{}
	var need func(key)
	need = func(k key) {
		if !needed[k] {
			needed[k] = true
			for _, r := range target[k].References {
				need(target[k].resolve(r))
			}
		}
	}
	for k := range target {
		if inScope(k.Subject) {
			need(k)
		}
	}
	r, byID := &Return{copier: c, subjects: map[string]bool{}}, indexByID(source)
	for _, v := range inOrder(target) {
		if !needed[v.key] {
			continue
		}
		r.subjects[v.Subject] = true
		same, exists := source[v.key]
		switch {
		case exists && same.ID == v.ID && c.journal.Get(returnedEntry(v.key)) != "", c.journal.Get(v.entry()) != "":
		case v.conflicts(source, byID):
			r.Conflicts = append(r.Conflicts, fmt.Sprintf("%v with id %d", v.key, v.ID))
		case !exists:
			r.add, r.Missing = append(r.add, v), append(r.Missing, v.key.String())
		}
	}
	return r, nil
}

// returnedEntry notes that a version was sent to the source, which may store its text in another form.
func returnedEntry(k key) string { return "returned-" + k.entry() }

// savedModeEntry has the mode that a subject of the source is to get back, behind a "=". It is empty if that has happened.
func savedModeEntry(subject string) string { return "source-mode/" + subject }

// Apply imports the missing versions into the source. It puts only their subjects into the mode IMPORT, and only meanwhile, since
// other clients may use the source. It returns what the source refuses.
func (r *Return) Apply(ctx context.Context) (refused []string, err error) {
	for _, v := range r.add {
		err = r.importVersion(ctx, v)
		if isRefusal(err) {
			refused, err = append(refused, err.Error()), nil
		}
		if err != nil {
			break
		}
	}
	for subject := range r.subjects { // also those of an interrupted run
		err = cmp.Or(err, r.restoreMode(ctx, subject))
	}
	return refused, err
}

func (r *Return) importVersion(ctx context.Context, v version) error {
	c := r.copier
	entries := map[string]string{returnedEntry(v.key): "sent"}
	if c.journal.Get(savedModeEntry(v.Subject)) == "" {
		mode, err := c.source.mode(ctx, v.Subject)
		if err != nil {
			return err
		}
		entries[savedModeEntry(v.Subject)] = "=" + mode
	}
	if err := c.journal.Set(ctx, entries); err != nil {
		return err
	}
	if err := c.source.setMode(ctx, v.Subject, importMode); err != nil {
		return err
	}
	v.GUID = "" // an older registry refuses the field, and a newer one derives the same value
	return c.source.register(ctx, v)
}

func (r *Return) restoreMode(ctx context.Context, subject string) error {
	c := r.copier
	mode, saved := strings.CutPrefix(c.journal.Get(savedModeEntry(subject)), "=")
	if !saved {
		return nil
	}
	if err := c.source.setMode(ctx, subject, mode); err != nil && !isRefusal(err) { // a refusal: it has not taken IMPORT either
		return err
	}
	return c.journal.Set(ctx, map[string]string{savedModeEntry(subject): ""})
}
