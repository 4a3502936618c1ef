package subjects

import (
	"cmp"
	"context"
	"crypto/md5"
	"fmt"
	"math"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
)

// The limits. Every broker, and every bookie of the metadata group, holds the registry in memory.
const (
	MaxVersions = 200_000
	MaxBytes    = 256 << 20
	// MaxSubjectVersions lets one transaction delete a subject.
	MaxSubjectVersions = 2000

	maxNumber = math.MaxInt32
)

// Registered is a version with its schema.
type Registered struct {
	Version *Version
	Schema  *Schema
}

// Register returns the version that has the candidate. It adds one if the subject's mode and level allow that.
func (r *Registry) Register(ctx context.Context, c *Candidate) (done Registered, _ error) {
	if cached := r.Cached(); !c.Schema.Imported {
		_ = r.Check(ctx, cached, c) // the verdicts are kept, so that no other writer has to wait for them
	}
	err := r.change(ctx, func(s *State, out changes) (err error) {
		if c.Schema.Imported {
			done, err = c.importInto(s, out)
			return err
		}
		if v := c.Find(s, false); v != nil {
			done = Registered{v, s.SchemaOf(v)}
			if claimed := *v; v.FromTopic {
				claimed.FromTopic = false
				out.put(&claimed)
			}
			return nil
		}
		if c.Parsed == nil {
			return fmt.Errorf("%w: it does not parse, and the version that was imported with it has been deleted", ErrInvalid)
		}
		if err := cmp.Or(s.checkMode(c.version.Subject, readWrite), r.Check(ctx, s, c)); err != nil {
			return err
		}
		done, err = c.add(s, out)
		return err
	})
	return done, err
}

// RegisterForTopic is Register for a version of a topic's schema. A hidden version is not checked, and is soft-deleted from the start:
// it only gives an id to messages that exist.
func (r *Registry) RegisterForTopic(
	ctx context.Context, c *Candidate, topic naming.TopicName, hidden bool,
) (done Registered, _ error) {
	c.version.Topic, c.version.FromTopic, c.version.Deleted = topic.String(), true, hidden
	err := r.change(ctx, func(s *State, out changes) (err error) {
		if v := c.Find(s, hidden); v != nil {
			done = Registered{v, s.SchemaOf(v)}
			return nil
		}
		if !hidden {
			if err := r.CheckForTopic(ctx, s, c); err != nil {
				return err
			}
		}
		done, err = c.add(s, out)
		return err
	})
	return done, err
}

// UsedByClients reports that a subject has a live version that has not just been made for a topic.
func (s *State) UsedByClients(subject string) bool {
	return slices.ContainsFunc(s.Versions(subject, false), isOfClient)
}

func isOfClient(v *Version) bool { return !v.Deleted && !v.FromTopic }

func (c *Candidate) add(s *State, out changes) (Registered, error) {
	v := c.version
	v.Number = s.nextNumber(v.Subject)
	if c.version.Number != 0 && c.version.Number != v.Number {
		return Registered{}, fmt.Errorf("%w: the next version is %d, not %d", ErrInvalid, v.Number, c.version.Number)
	}
	stored := c.withOwnID(s)
	if old := s.Holder(v.Subject, stored.ID); old != nil && old.Deleted && !s.IsReferenced(old) {
		out.delete(old)
	}
	return c.store(s, out, Registered{&v, stored})
}

// withOwnID returns the stored schema that equals the candidate, or else the candidate with an id and a GUID that are free.
func (c *Candidate) withOwnID(s *State) *Schema {
	for stored := range from[*Schema](s, place{index: schemasByDigest, text: c.Schema.Digest}, equal) {
		if !stored.Imported || !inContext(c.version.Subject) { // an id that another registry has chosen may be taken in the context
			return stored
		}
	}
	stored := new(c.Schema)
	stored.ID, stored.Imported = c.proposedID(), false
	for s.Schema(schemaid.OfID(stored.ID)) != nil {
		stored.ID++
	}
	for s.Schema(schemaid.OfGUID(stored.GUID)) != nil { // one text can be a schema of two types
		stored.GUID = md5.Sum(stored.GUID[:])
	}
	return stored
}

func (s *State) nextNumber(subject string) int32 {
	if all := s.Versions(subject, true); len(all) > 0 {
		return all[len(all)-1].Number + 1
	}
	return 1
}

// importInto never gives an id, a GUID or a version another meaning.
func (c *Candidate) importInto(s *State, out changes) (none Registered, _ error) {
	if inContext(c.version.Subject) {
		return c.importIntoContext(s, out)
	}
	v, stored := c.version, cmp.Or(s.Schema(schemaid.OfID(c.Schema.ID)), &c.Schema)
	if stored.Normal != c.Schema.Normal {
		return none, fmt.Errorf("%w: the id %d belongs to another schema", ErrNotPermitted, stored.ID)
	}
	if other := s.Schema(schemaid.OfGUID(stored.GUID)); other != nil && other.Normal != stored.Normal {
		return none, fmt.Errorf("%w: the GUID %s belongs to another schema", ErrNotPermitted, stored.GUID)
	}
	old := at[*Version](s, place{versionsBySubject, 0, v.Subject, v.Number})
	if holder := s.Holder(v.Subject, stored.ID); v.Number == 0 && holder != nil && !holder.Deleted {
		old = holder
	}
	switch {
	case old == nil:
	case old.ID == stored.ID:
		return Registered{old, stored}, nil
	default:
		return none, fmt.Errorf("%w: %s has the id %d", ErrNotPermitted, old, old.ID)
	}
	if err := s.checkMode(v.Subject, Import); err != nil {
		return none, fmt.Errorf("%w, so a request cannot choose an id", err)
	}
	v.Number = cmp.Or(v.Number, s.nextNumber(v.Subject))
	return c.store(s, out, Registered{&v, stored})
}

func (c *Candidate) store(s *State, out changes, r Registered) (Registered, error) {
	const advice = "delete some for good"
	r.Version.ID = r.Schema.ID
	isNew := s.SchemaOf(r.Version) == nil
	switch {
	case s.Size.Versions >= MaxVersions:
		return r, fmt.Errorf("%w: it has %d versions; %s", ErrFull, MaxVersions, advice)
	case isNew && s.Size.Bytes+r.Schema.size() > MaxBytes:
		return r, fmt.Errorf("%w: it has %d MiB of schemas; %s", ErrFull, MaxBytes>>20, advice)
	case r.Version.Number < 1 || len(s.Versions(r.Version.Subject, true)) >= MaxSubjectVersions:
		return r, fmt.Errorf("%w: the subject has %d versions, or the highest number; %s", ErrFull, MaxSubjectVersions, advice)
	}
	out.put(r.Version)
	if isNew {
		out.put(r.Schema)
	}
	return r, c.checkReferences(s)
}
