package subjects

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"geminga/pkg/messaging/schemaid"
)

// A context is a namespace for subjects: ":.test:orders-value" is the subject orders-value in the context ".test". Here a context is
// the prefix of such names, with both colons, and "" is the default context.
//
// In Confluent's registry each context counts its own ids. Our own ids are made from the content, and so need no such separation.
// But an import into a context brings ids that mean something else in other contexts. The imported schema therefore gets an id of our
// own like any other, and its Version keeps the imported one as ContextID. Clients of that context see only the imported id.

// DefaultContext is the optional mark of a subject that is in no other context.
const DefaultContext = ":.:"

const contextMark = ":."

var contextPattern = regexp.MustCompile(`^:\.[A-Za-z0-9._-]{1,254}:$`)

func inContext(subject string) bool { return strings.HasPrefix(subject, contextMark) }

// SplitContext takes a subject's name apart. The name of a context alone may lack its last colon.
func SplitContext(subject string) (context, local string) {
	if !inContext(subject) {
		return "", subject
	}
	name, local, _ := strings.Cut(subject[1:], ":")
	return ":" + name + ":", local
}

func checkContext(context string) error {
	if context != "" && !contextPattern.MatchString(context) {
		return fmt.Errorf("%w: the context %.300q must have 1 to 254 letters, digits, dots, hyphens or underscores", ErrBadSubject, context)
	}
	return nil
}

// ParseScope is ParseSubject for what can have settings: also a context, or the whole registry, which is "".
func ParseScope(name string) (string, error) {
	switch context, local := SplitContext(name); {
	case local != "":
		return ParseSubject(name)
	case context == DefaultContext:
		return "", nil
	default:
		return context, checkContext(context)
	}
}

// ParseReference returns the subject that a reference names. Without a mark, it is in the context of the subject that refers to it.
func ParseReference(name, referrer string) (string, error) {
	if context, _ := SplitContext(referrer); !inContext(name) {
		name = context + name
	}
	return ParseSubject(name)
}

// ReferencesFor returns references as the clients of one context write them. It is the reverse of ParseReference.
func ReferencesFor(context string, references []Reference) []Reference {
	if context == "" {
		return references
	}
	references = slices.Clone(references)
	for i := range references {
		if name := &references[i].Subject; inContext(*name) {
			*name = strings.TrimPrefix(*name, context)
		} else {
			*name = DefaultContext + *name
		}
	}
	return references
}

// Contexts returns the sorted contexts that have a version, without the default one.
func (s *State) Contexts() (all []string) {
	for v := range s.Below(contextMark) {
		context, _ := SplitContext(v.Subject)
		all = append(all, context)
	}
	return slices.Compact(all)
}

// PublicID returns the id by which clients know the version's schema.
func (v *Version) PublicID() int32 {
	if v.ContextID != 0 {
		return v.ContextID
	}
	return v.ID
}

// HoldersIn returns the versions of one context whose PublicID is id.
func (s *State) HoldersIn(context string, id int32) (all []*Version) {
	if context != "" {
		all = slices.Collect(from[*Version](s, place{index: versionsByContextID, number: int64(id), text: context}, strings.HasPrefix))
	}
	for v := range s.Holders(id) {
		if own, _ := SplitContext(v.Subject); own == context && v.ContextID == 0 {
			all = append(all, v)
		}
	}
	return all
}

// ImportedFor returns the version for which an id stands in a record of some subjects, if that is not the schema with this id. That is
// so if none of the subjects has the id, and a subject of the same name in a context has imported it.
func (s *State) ImportedFor(name schemaid.Name, subjects []string) *Version {
	if s.Size.ImportedInContexts == 0 || name.IsGUID() {
		return nil
	}
	id := int32(name)
	if slices.ContainsFunc(subjects, func(subject string) bool { return s.Holder(subject, id) != nil }) {
		return nil
	}
	for v := range from[*Version](s, place{index: versionsByContextID, number: int64(id)}, strings.HasPrefix) {
		if _, local := SplitContext(v.Subject); slices.Contains(subjects, local) {
			return v
		}
	}
	return nil
}

// importIntoContext is importInto for a subject that is not in the default context.
func (c *Candidate) importIntoContext(s *State, out changes) (none Registered, _ error) {
	v := c.version
	context, _ := SplitContext(v.Subject)
	for _, holder := range s.HoldersIn(context, c.Schema.ID) {
		if s.SchemaOf(holder).Normal != c.Schema.Normal {
			return none, fmt.Errorf("%w: the id %d belongs to another schema", ErrNotPermitted, c.Schema.ID)
		}
		if holder.Subject == v.Subject && (holder.Number == v.Number || v.Number == 0 && !holder.Deleted) {
			return Registered{holder, s.SchemaOf(holder)}, nil
		}
	}
	if old := at[*Version](s, place{versionsBySubject, 0, v.Subject, v.Number}); old != nil {
		return none, fmt.Errorf("%w: %s has the id %d", ErrNotPermitted, old, old.PublicID())
	}
	if err := s.checkMode(v.Subject, Import); err != nil {
		return none, fmt.Errorf("%w, so a request cannot choose an id", err)
	}
	v.ContextID = c.Schema.ID
	if v.Number == 0 {
		v.Number = s.nextNumber(v.Subject)
	}
	return c.store(s, out, Registered{&v, c.withOwnID(s)})
}
