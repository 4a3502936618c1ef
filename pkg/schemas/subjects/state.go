package subjects

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/google/btree"

	"geminga/pkg/messaging/schemaid"
)

// State is the registry at one moment. Neither it nor what it returns may be changed. No method blocks.
type State struct {
	Size Size

	tree     *btree.BTreeG[entry]
	keys     int
	revision int64 // the version of countKey
	replaced chan struct{}
}

// Size is what the limits bound.
type Size struct{ Schemas, Versions, Settings, Bytes, ImportedInContexts int }

// Revision is different for each state of a registry.
func (s *State) Revision() int64 { return s.revision }

// Schema returns nil if none has the name.
func (s *State) Schema(name schemaid.Name) *Schema {
	var found *Schema
	s.tree.AscendGreaterOrEqual(entry{place: place{index: schemasByName, number: int64(name)}}, func(e entry) bool {
		if e.index == schemasByName && e.number == int64(name) {
			found = e.record.(*Schema)
		}
		return false
	})
	return found
}

// SchemaOf returns the schema of a version.
func (s *State) SchemaOf(v *Version) *Schema { return s.Schema(schemaid.OfID(v.ID)) }

// Below yields the versions of the subjects that begin with a prefix, in order, the soft-deleted ones too.
func (s *State) Below(prefix string) iter.Seq[*Version] {
	return from[*Version](s, place{index: versionsBySubject, text: prefix}, strings.HasPrefix)
}

// Versions returns those of a subject, the oldest first.
func (s *State) Versions(subject string, deletedToo bool) []*Version {
	all := slices.Collect(from[*Version](s, place{index: versionsBySubject, text: subject}, equal))
	return slices.DeleteFunc(all, func(v *Version) bool { return v.Deleted && !deletedToo })
}

// Newest returns the last version of a subject that is not deleted, or nil.
func (s *State) Newest(subject string) (newest *Version) {
	s.tree.DescendLessOrEqual(entry{place: place{versionsBySubject, 0, subject, maxNumber}}, func(e entry) bool {
		if e.index != versionsBySubject || e.text != subject {
			return false
		}
		if v := e.record.(*Version); !v.Deleted {
			newest = v
		}
		return newest == nil
	})
	return newest
}

// Version returns one by its number, or the Latest.
func (s *State) Version(subject string, number int32, deletedToo bool) (*Version, error) {
	if v := at[*Version](s, place{versionsBySubject, 0, subject, number}); v != nil && (deletedToo || !v.Deleted) {
		return v, nil
	}
	switch all := s.Versions(subject, deletedToo); {
	case len(all) == 0:
		return nil, fmt.Errorf("%w: %.300q", ErrNoSubject, subject)
	case number == Latest:
		return cmp.Or(s.Newest(subject), all[len(all)-1]), nil
	}
	return nil, fmt.Errorf("%w: %.300q has no version %d", ErrNoVersion, subject, number)
}

// Holders yields the versions that have an id, by their subjects.
func (s *State) Holders(id int32) iter.Seq[*Version] {
	return from[*Version](s, place{index: versionsByID, number: int64(id)}, strings.HasPrefix)
}

// Holder returns the version of a subject that has an id, preferably one that is not deleted, or nil.
func (s *State) Holder(subject string, id int32) (found *Version) {
	s.tree.AscendGreaterOrEqual(entry{place: place{versionsByID, int64(id), subject, 0}}, func(e entry) bool {
		if e.index != versionsByID || e.number != int64(id) || e.text != subject {
			return false
		}
		found = e.record.(*Version)
		return found.Deleted
	})
	return found
}

// IsLiveIn reports that a schema is a version of one of some subjects, and is not deleted there. It allocates nothing.
func (s *State) IsLiveIn(name schemaid.Name, subjects []string) bool {
	stored := s.Schema(name)
	return stored != nil && slices.ContainsFunc(subjects, func(subject string) bool {
		v := s.Holder(subject, stored.ID)
		return v != nil && !v.Deleted
	})
}

// ReferencedBy returns the ids of the schemas that refer to a version.
func (s *State) ReferencedBy(v *Version, deletedToo bool) []int32 {
	found := []int32{}
	for holder := range s.referrers(v) {
		if deletedToo || !holder.Deleted {
			found = append(found, holder.PublicID())
		}
	}
	return slices.Compact(found)
}

func (s *State) referrers(v *Version) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		for schema := range from[*Schema](s, place{schemasByReference, int64(v.Number), v.Subject, 0}, equal) {
			for holder := range s.Holders(schema.ID) {
				if !yield(holder) {
					return
				}
			}
		}
	}
}

// IsReferenced reports whether any schema refers to a version.
func (s *State) IsReferenced(v *Version) bool { return first(s.referrers(v)) != nil }

// Own returns what is set for a subject, or with "" for the registry.
func (s *State) Own(subject string) Settings {
	none := &Settings{Subject: subject}
	return *cmp.Or(at[*Settings](s, place{text: none.key()}), none)
}

// InForce fills in what a subject inherits from its context and from the registry.
func (s *State) InForce(subject string) Settings {
	context, _ := SplitContext(subject)
	inForce := Settings{Subject: subject}
	for _, scope := range []string{subject, context, ""} {
		own := s.Own(scope)
		if own.Mode == readOnlyOverride {
			inForce.Mode = ""
		}
		inForce.Level, inForce.Mode = cmp.Or(inForce.Level, own.Level), cmp.Or(inForce.Mode, own.Mode)
		inForce.Normalize = cmp.Or(inForce.Normalize, own.Normalize)
	}
	inForce.Level, inForce.Mode = cmp.Or(inForce.Level, "BACKWARD"), cmp.Or(inForce.Mode, readWrite)
	return inForce
}

func (s *State) checkReadable() error {
	if key := first(from[unreadable](s, place{index: unreadableRecords}, strings.HasPrefix)); key != "" {
		return fmt.Errorf("%w: %s", ErrUnreadable, key)
	}
	return nil
}
