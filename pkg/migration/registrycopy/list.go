package registrycopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/sys/jobs"
)

const (
	pageSize = 1000
	// refreshedPerRound is how many known subjects a later round asks for again, where each takes requests of its own.
	refreshedPerRound = 5
)

// rotation picks the subjects that a round asks for: the new ones, and a few of the others in turn.
type rotation struct{ next int }

func (r *rotation) due(subjects []string, isKnown func(subject string) bool) (due []string) {
	var known []string
	for _, subject := range subjects {
		if isKnown(subject) {
			known = append(known, subject)
		} else {
			due = append(due, subject)
		}
	}
	for range min(refreshedPerRound, len(known)) {
		due = append(due, known[r.next%len(known)])
		r.next++
	}
	return due
}

// readEach stores the answers for those subjects that succeed, so that a retry does not ask for them again.
func readEach[T any](subjects []string, into map[string]T, read func(subject string) (T, error)) error {
	answers, errs := make([]T, len(subjects)), make([]error, len(subjects))
	jobs.Some(len(subjects), requestsAtOnce, func(i int) { answers[i], errs[i] = read(subjects[i]) })
	for i, subject := range subjects {
		if errs[i] == nil {
			into[subject] = answers[i]
		}
	}
	return jobs.JoinFirstErrors(errs)
}

// lister lists all versions of a registry, again and again. Where the registry has GET /schemas, that takes a few requests.
// Redpanda's has not, so the lister asks for each subject, and remembers the answers.
type lister struct {
	registry *Registry

	bySubject map[string][]version // nil: the registry has GET /schemas
	stale     map[string]bool      // the subjects that may have a new version
	highestID int
	rotation  rotation
}

func (l *lister) versions(ctx context.Context) (map[key]version, error) {
	scope, err := l.registry.allContexts(ctx)
	if err != nil {
		return nil, err
	}
	if l.bySubject != nil {
		return l.versionsBySubject(ctx, scope)
	}
	all, err := l.pages(ctx, "deleted=true"+scope)
	if errors.Is(err, errNotFound) {
		l.bySubject, l.stale = map[string][]version{}, map[string]bool{}
		return l.versionsBySubject(ctx, scope)
	}
	if err != nil {
		return nil, err
	}
	live, err := l.pages(ctx, "deleted=false"+scope)
	for k, v := range all {
		_, isLive := live[k]
		v.deleted = !isLive
		all[k] = v
	}
	return all, err
}

// pages ends at a page with nothing new, since a registry may shorten pages or not page at all.
func (l *lister) pages(ctx context.Context, query string) (map[key]version, error) {
	all := map[key]version{}
	for offset := 0; ; {
		var page []version
		if err := l.registry.get(ctx, fmt.Sprintf("/schemas?%s&offset=%d&limit=%d", query, offset, pageSize), &page); err != nil {
			return nil, err
		}
		before := len(all)
		for _, v := range page {
			all[v.key] = v
		}
		if len(all) == before {
			return all, nil
		}
		offset += len(page)
	}
}

func (l *lister) versionsBySubject(ctx context.Context, scope string) (map[key]version, error) {
	if err := l.findNewIDs(ctx); err != nil {
		return nil, err
	}
	var subjects []string
	if err := l.registry.get(ctx, "/subjects?deleted=true"+scope, &subjects); err != nil {
		return nil, err
	}
	slices.Sort(subjects)
	due := l.rotation.due(subjects, func(subject string) bool {
		_, known := l.bySubject[subject]
		return known && !l.stale[subject]
	})
	fresh := map[string][]version{}
	err := readEach(due, fresh, func(subject string) ([]version, error) { return l.readSubject(ctx, subject) })
	maps.Copy(l.bySubject, fresh)
	maps.DeleteFunc(l.stale, func(subject string, _ bool) bool { return fresh[subject] != nil })
	all := map[key]version{}
	for _, subject := range subjects {
		for _, v := range l.bySubject[subject] {
			all[v.key] = v
			if contextOf(subject) == "" {
				l.highestID = max(l.highestID, v.ID)
			}
		}
	}
	return all, err
}

// findNewIDs marks the subjects that have got a new schema. A registry gives out its ids in order, so one request shows that
// nothing is new.
func (l *lister) findNewIDs(ctx context.Context) error {
	for len(l.bySubject) > 0 {
		var users []key
		if err := l.registry.getIfSet(ctx, fmt.Sprintf("/schemas/ids/%d/versions", l.highestID+1), &users); err != nil || len(users) == 0 {
			return err
		}
		l.highestID++
		for _, k := range users {
			l.stale[k.Subject] = true
		}
	}
	return nil
}

// readSubject asks only for the texts that it does not have yet.
func (l *lister) readSubject(ctx context.Context, subject string) ([]version, error) {
	var numbers, live []int
	path := "/subjects" + segment(subject) + "/versions"
	if err := l.registry.getIfSet(ctx, path+"?deleted=true", &numbers); err != nil {
		return nil, err
	}
	if err := l.registry.getIfSet(ctx, path, &live); err != nil {
		return nil, err
	}
	all, known := []version{}, l.bySubject[subject]
	for _, n := range numbers {
		v := version{key: key{subject, n}}
		if i := slices.IndexFunc(known, func(v version) bool { return v.Version == n }); i >= 0 {
			v = known[i]
		} else if err := l.registry.getIfSet(ctx, v.path()+"?deleted=true", &v); err != nil {
			return nil, err
		}
		if v.Schema != "" { // otherwise it has just been deleted for good
			v.deleted = !slices.Contains(live, n)
			all = append(all, v)
		}
	}
	return all, nil
}
