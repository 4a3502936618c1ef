package registrycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// Difference is what a target lacks.
type Difference struct {
	Versions  int      // that the source has
	Missing   []string // Apply adds these
	Conflicts []string // the target has the version or its id for another schema
	Contexts  []string // of the source, besides the default one; they are not copied
	// OtherConfigs names what the source sets besides compatibility and normalize.
	OtherConfigs []string

	from, to *Registry
	add      []version // each after those that it needs
	remove   []key
	configs  map[string]rules
}

// Compare reads both registries.
func Compare(ctx context.Context, from, to *Registry) (*Difference, error) {
	target, targetErr := to.versions(ctx)
	source, sourceErr := from.versions(ctx)
	d := &Difference{Versions: len(source), from: from, to: to}
	if err := cmp.Or(targetErr, sourceErr, from.getIfSet(ctx, "/contexts", &d.Contexts)); err != nil {
		return nil, err
	}
	d.Contexts = slices.DeleteFunc(d.Contexts, func(name string) bool { return name == "." })
	byID, subjects := map[int]version{}, map[string]bool{"": true}
	for _, v := range target {
		byID[v.ID] = v
	}
	for _, v := range inOrder(source) {
		d.compare(v, target, byID)
		if !v.deleted {
			subjects[v.Subject] = true
		}
	}
	return d, d.compareConfigs(ctx, slices.Sorted(maps.Keys(subjects)))
}

func (d *Difference) compare(v version, target map[key]version, byID map[int]version) {
	copied, isCopied := target[v.key]
	holder, isTaken := byID[v.ID]
	switch {
	case isCopied && copied.ID != v.ID, isTaken && !sameSchema(holder, v):
		d.Conflicts = append(d.Conflicts, fmt.Sprintf("%v with id %d", v.key, v.ID))
		return
	case !isCopied:
		d.add, d.Missing = append(d.add, v), append(d.Missing, v.key.String())
	}
	if v.deleted && !copied.deleted {
		d.remove = append(d.remove, v.key)
	}
}

func sameSchema(a, b version) bool {
	return a.Schema == b.Schema && cmp.Or(a.Type, "AVRO") == cmp.Or(b.Type, "AVRO") && slices.Equal(a.References, b.References)
}

func (d *Difference) compareConfigs(ctx context.Context, subjects []string) error {
	source, sourceErr := d.from.configs(ctx, subjects)
	target, targetErr := d.to.configs(ctx, subjects)
	d.configs = map[string]rules{}
	for i, subject := range subjects {
		wanted, others := source[i].split()
		if actual, _ := target[i].split(); wanted != (rules{}) && wanted != actual {
			d.configs[subject] = wanted
		}
		for _, name := range others {
			d.OtherConfigs = append(d.OtherConfigs, name+" of "+cmp.Or(subject, "the registry"))
		}
	}
	return cmp.Or(sourceErr, targetErr)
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
			visit(r.key)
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
	send := func(method, path string, body any) {
		if err == nil {
			err = d.to.do(ctx, method, path, body, nil)
		}
		if errors.Is(err, errRefused) || errors.Is(err, errNotFound) {
			refused, err = append(refused, err.Error()), nil
		}
	}
	if len(d.add) > 0 {
		err = d.to.SetImporting(ctx, true)
	}
	for _, v := range d.add {
		path := "/subjects" + segment(v.Subject) + "/versions"
		v.Subject = ""
		send(http.MethodPost, path, v)
	}
	for _, k := range slices.Backward(d.remove) {
		// A list that changes between two of its pages can lack a version, so the source is asked once more.
		if errors.Is(d.from.do(ctx, http.MethodGet, k.path(), nil, nil), errNotFound) {
			send(http.MethodDelete, k.path(), nil)
		}
	}
	for subject, c := range d.configs {
		send(http.MethodPut, "/config"+segment(subject), c)
	}
	return refused, err
}
