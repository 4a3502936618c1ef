package registrycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
)

// Journal stores what earlier runs have copied. An entry that does not exist is empty.
type Journal interface {
	Get(name string) string
	Set(ctx context.Context, entries map[string]string) error
}

const modeEntry = "registry-mode"

func (k key) entry() string { return fmt.Sprintf("schema/%s/%d", k.Subject, k.Version) }

// WasCopied reports whether a Copier has used a journal.
func WasCopied(journal Journal) bool { return journal.Get(modeEntry) != "" }

// Copier copies from one registry into another, in rounds. It is for one goroutine.
type Copier struct {
	source, target *Registry
	journal        Journal

	configs  map[string]config // the source's, by subject
	rotation rotation
}

// NewCopier takes over both registries. The caller closes the copier.
func NewCopier(source, target *Registry, journal Journal) *Copier {
	return &Copier{source: source, target: target, journal: journal, configs: map[string]config{}}
}

// Close closes both registries.
func (c *Copier) Close() {
	c.source.Close()
	c.target.Close()
}

// Ping returns nil if both registries answer.
func (c *Copier) Ping(ctx context.Context) error {
	return cmp.Or(c.source.Ping(ctx), c.target.Ping(ctx))
}

// Difference is what the target lacks.
type Difference struct {
	Versions  int      // that the source has
	Missing   []string // Apply adds these
	Conflicts []string // the target has the version or its id for another schema
	Kept      []string // what an operator has changed or deleted in the target, and Apply leaves alone
	// OtherConfigs names what the source sets besides compatibility and normalize.
	OtherConfigs []string

	copier   *Copier
	source   map[key]version
	subjects []string  // those in scope that have a live version, and their contexts
	add      []version // each after those that it needs
	remove   []key
	configs  map[string]rules
	entries  map[string]string // for the journal
}

// Compare reads the versions of both registries. All versions are copied, because a record of any topic can name any id. But
// later deletions and configs are copied only for the subjects in scope.
func (c *Copier) Compare(ctx context.Context, inScope func(subject string) bool) (*Difference, error) {
	target, source, err := c.readBoth(ctx)
	if err != nil {
		return nil, err
	}
	d := &Difference{Versions: len(source), copier: c, source: source, configs: map[string]rules{}, entries: map[string]string{}}
	byID, subjects := indexByID(target), map[string]bool{}
	for _, v := range inOrder(source) {
		d.compare(v, target, byID, inScope(v.Subject))
		if !v.deleted && inScope(v.Subject) {
			subjects[v.Subject], subjects[contextOf(v.Subject)] = true, true
		}
	}
	delete(subjects, "")
	d.subjects = slices.Sorted(maps.Keys(subjects))
	return d, nil
}

func (c *Copier) readBoth(ctx context.Context) (target, source map[key]version, err error) {
	target, err = c.target.lister.versions(ctx)
	if err == nil {
		source, err = c.source.lister.versions(ctx)
	}
	return target, source, err
}

func indexByID(all map[key]version) map[contextID]version {
	byID := map[contextID]version{}
	for _, v := range all {
		byID[v.contextID()] = v
	}
	return byID
}

// conflicts reports that a registry has the version or its id for another schema.
func (v version) conflicts(others map[key]version, byID map[contextID]version) bool {
	same, exists := others[v.key]
	holder, isTaken := byID[v.contextID()]
	return exists && same.ID != v.ID || isTaken && !sameSchema(holder, v)
}

func (d *Difference) compare(v version, target map[key]version, byID map[contextID]version, inScope bool) {
	copied, exists := target[v.key]
	wasCopied := d.copier.journal.Get(v.entry()) == strconv.Itoa(v.ID)
	// Two registries may store the text of one schema in different forms.
	known := exists && copied.ID == v.ID && (wasCopied || d.copier.journal.Get(returnedEntry(v.key)) != "")
	switch {
	case !known && v.conflicts(target, byID):
		d.Conflicts = append(d.Conflicts, fmt.Sprintf("%v with id %d", v.key, v.ID))
		return
	case !exists && wasCopied:
		d.Kept = append(d.Kept, "the deletion of "+v.key.String())
		return
	case !exists:
		d.add, d.Missing = append(d.add, v), append(d.Missing, v.key.String())
	case !wasCopied:
		d.entries[v.entry()] = strconv.Itoa(v.ID)
	}
	if v.deleted && !copied.deleted && (inScope || !wasCopied) {
		d.remove = append(d.remove, v.key)
	}
}

func sameSchema(a, b version) bool {
	return a.Schema == b.Schema && cmp.Or(a.Type, "AVRO") == cmp.Or(b.Type, "AVRO") && slices.Equal(a.References, b.References)
}

// inOrder puts each version after the earlier ones of its subject, and after those that it refers to.
func inOrder(all map[key]version) (ordered []version) {
	keys := slices.SortedFunc(maps.Keys(all), func(a, b key) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	left := map[key]int{}
	for i, k := range keys {
		left[k] = i
	}
	var visit func(key)
	visit = func(k key) {
		i, ok := left[k]
		if !ok {
			return
		}
		delete(left, k)
		if i > 0 && keys[i-1].Subject == k.Subject {
			visit(keys[i-1])
		}
		for _, r := range all[k].References {
			visit(all[k].resolve(r))
		}
		ordered = append(ordered, all[k])
	}
	for _, k := range keys {
		visit(k)
	}
	return ordered
}

// Apply gives the target what it lacks. If that is a version, the target is left in the mode IMPORT. What the target refuses is
// returned, and keeps nothing else from being copied.
func (d *Difference) Apply(ctx context.Context) (refused []string, err error) {
	c := d.copier
	try := func(request func() error) (ok bool) {
		if err != nil {
			return false
		}
		err = request()
		if isRefusal(err) {
			refused, err = append(refused, err.Error()), nil
			return false
		}
		return err == nil
	}
	if len(d.add) > 0 {
		err = c.SetImporting(ctx, true)
	}
	for _, v := range d.add {
		if try(func() error { return c.target.register(ctx, v) }) && !v.deleted { // a deleted one is noted once it is deleted
			d.entries[v.entry()] = strconv.Itoa(v.ID)
		}
	}
	for _, k := range slices.Backward(d.remove) {
		// A list that changes between two of its pages can lack a version, so the source is asked once more.
		if err == nil && errors.Is(c.source.get(ctx, k.path(), nil), errNotFound) &&
			try(func() error { return c.target.do(ctx, http.MethodDelete, k.path(), nil, nil) }) {
			d.entries[k.entry()] = strconv.Itoa(d.source[k].ID)
		}
	}
	for subject, r := range d.configs {
		if try(func() error { return c.target.do(ctx, http.MethodPut, "/config"+segment(subject), r, nil) }) {
			d.entries[configEntry(subject)] = r.String()
		}
	}
	if err != nil {
		return refused, err
	}
	return refused, c.journal.Set(ctx, d.entries)
}

// SetImporting puts the target into the mode IMPORT, in which it gives out no ids of its own, or takes it out of that. If an
// operator has changed the mode since the last call, it stays as it is.
func (c *Copier) SetImporting(ctx context.Context, importing bool) error {
	wanted, last := readWriteMode, c.journal.Get(modeEntry)
	if importing {
		wanted = importMode
	}
	if wanted == last {
		return nil
	}
	mode, err := c.target.mode(ctx, "")
	if err != nil {
		return err
	}
	untouched := mode == last || last == ""
	if untouched && (mode == importMode) != importing {
		if err := c.target.setMode(ctx, "", wanted); err != nil {
			return err
		}
	} else if mode != wanted {
		return nil
	}
	return c.journal.Set(ctx, map[string]string{modeEntry: wanted})
}
