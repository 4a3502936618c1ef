package subjects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// DeleteSubject hides the live versions, or removes all for good once they are hidden. It returns their numbers.
func (r *Registry) DeleteSubject(ctx context.Context, subject string, permanent bool) ([]int32, error) {
	return r.delete(ctx, subject, permanent, func(s *State) ([]*Version, error) {
		_, err := s.Version(subject, Latest, true)
		switch live := s.Newest(subject) != nil; {
		case err != nil:
			return nil, err
		case live && permanent:
			return nil, ErrSubjectLive
		case !live && !permanent:
			return nil, ErrSubjectDeleted
		}
		return s.Versions(subject, permanent), nil
	})
}

// DeleteVersion is DeleteSubject for one version, or for the Latest.
func (r *Registry) DeleteVersion(ctx context.Context, subject string, number int32, permanent bool) (int32, error) {
	_, err := r.delete(ctx, subject, permanent, func(s *State) ([]*Version, error) {
		if number == Latest && permanent {
			number = s.nextNumber(subject) - 1
		}
		v, err := s.Version(subject, number, true)
		switch {
		case err != nil:
			return nil, err
		case !v.Deleted && permanent:
			return nil, ErrVersionLive
		case v.Deleted && !permanent:
			return nil, ErrVersionDeleted
		}
		number = v.Number // or a second attempt would delete the version before it
		return []*Version{v}, nil
	})
	return number, err
}

func (r *Registry) delete(
	ctx context.Context, subject string, permanent bool, choose func(*State) ([]*Version, error),
) (numbers []int32, _ error) {
	err := r.change(ctx, func(s *State, out changes) error {
		remains := func(number int32) bool {
			v, _ := s.Version(subject, number, permanent)
			return v != nil
		}
		if numbers != nil && !slices.ContainsFunc(numbers, remains) { // a commit without an answer was applied
			return nil
		}
		versions, err := choose(s)
		if err != nil {
			return err
		}
		if err := s.checkMode(subject, readWrite, Import); err != nil {
			return err
		}
		numbers = nil
		for _, v := range versions {
			numbers = append(numbers, v.Number)
		}
		return s.remove(versions, permanent, out)
	})
	return numbers, err
}

// remove takes versions of one subject. A soft-deleted schema still resolves, so what it refers to may only be hidden.
func (s *State) remove(versions []*Version, permanent bool, out changes) error {
	going := map[*Version]bool{}
	for _, v := range versions {
		going[v] = true
	}
	stays := func(v *Version) bool { return !going[v] && (permanent || !v.Deleted) }
	for _, v := range versions {
		for other := range s.referrers(v) {
			if stays(other) {
				return fmt.Errorf("%s: %w, with the id %d", v, ErrReferenced, other.ID)
			}
		}
		if hidden := *v; !permanent {
			hidden.Deleted = true
			out.put(&hidden)
			continue
		}
		out.delete(v)
		if !slices.ContainsFunc(slices.Collect(s.Holders(v.ID)), stays) {
			out.delete(s.SchemaOf(v))
		}
	}
	if len(versions) == 0 {
		return nil
	}
	// An import deletes what its source had deleted, and goes on.
	if own := s.Own(versions[0].Subject); own.Mode != Import && !slices.ContainsFunc(s.Versions(own.Subject, true), stays) {
		out.delete(&own)
	}
	return nil
}

// HideTopic soft-deletes the subjects that were made for a topic's schema, unless clients have registered something there.
// Their ids go on resolving, since records are copied to other topics.
func (r *Registry) HideTopic(ctx context.Context, topic naming.TopicName) error {
	return r.removeTopics(ctx, topic.String()+"\x00", false)
}

// hideUnused keeps a version only if no other subject has its id, so that topics which come and go do not fill the registry.
func (s *State) hideUnused(subject string, out changes) error {
	if s.UsedByClients(subject) {
		return nil
	}
	err := s.remove(s.Versions(subject, false), false, out)
	for _, v := range s.Versions(subject, true) {
		for other := range s.Holders(v.ID) {
			if other.Subject != subject && v.FromTopic && !s.IsReferenced(v) {
				out.delete(v)
				break
			}
		}
	}
	return err
}

// DeleteTopics removes for good the subjects of the topics in a tenant or a namespace, except those that others refer to.
func (r *Registry) DeleteTopics(ctx context.Context, tenantOrNamespace string) error {
	prefix := naming.Persistent + "://" + tenantOrNamespace + "/"
	err := r.removeTopics(ctx, prefix, true)
	for own := range from[*Settings](r.Cached(), place{text: settingsPrefix}, strings.HasPrefix) {
		if topic, ok := r.TopicOf(own.Subject); ok && err == nil && strings.HasPrefix(topic.String(), prefix) {
			err = r.change(ctx, func(s *State, out changes) error { return s.save(Settings{Subject: own.Subject}, out) })
		}
	}
	return err
}

// removeTopics goes on in rounds, because the subjects may refer to each other.
func (r *Registry) removeTopics(ctx context.Context, prefix string, permanent bool) error {
	before, err := r.Fresh(ctx)
	if err != nil {
		return err
	}
	left := map[string]bool{}
	for v := range from[*Version](before, place{index: versionsByTopic, text: prefix}, strings.HasPrefix) {
		left[v.Subject] = true
	}
	for n := 0; n != len(left); {
		n = len(left)
		for subject := range left {
			err := r.change(ctx, func(s *State, out changes) error {
				if permanent {
					return s.remove(s.Versions(subject, true), true, out)
				}
				return s.hideUnused(subject, out)
			})
			if err == nil {
				delete(left, subject)
			} else if !errors.Is(err, ErrReferenced) {
				return err
			}
		}
	}
	return nil
}
