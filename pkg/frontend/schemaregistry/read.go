package schemaregistry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/authz"
)

// described is a schema, perhaps as a version of a subject.
type described struct {
	Subject string        `json:"subject,omitempty"`
	Version int32         `json:"version,omitempty"`
	ID      int32         `json:"id"`
	GUID    schemaid.GUID `json:"guid"`
	subjects.Content
	Deleted bool `json:"deleted,omitempty"`
}

// describe takes an empty version for none.
func (c *call) describe(s *subjects.State, v *subjects.Version, stored *subjects.Schema) (described, error) {
	d := described{v.Subject, v.Number, cmp.Or(v.ContextID, stored.ID), stored.GUID, stored.Content, v.Deleted}
	context, _ := subjects.SplitContext(v.Subject)
	d.References = subjects.ReferencesFor(context, d.References)
	format := c.query.Get("format")
	if format == "serialized" && d.Type == subjects.Protobuf || format == "resolved" && d.Type == subjects.Avro {
		switch parsed, err := c.registry.Parse(c.ctx, s, stored); {
		case err != nil:
			return d, err
		case parsed.Avro != nil:
			d.Text = parsed.Avro.Whole
		default:
			d.Text = parsed.Protobuf.Serialized()
		}
	}
	return d, nil
}

func onlyText(get func(*call) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		answer, err := get(c)
		d, _ := answer.(described)
		return text(d.Text), err
	}
}

// schemaName returns 0, which no schema has, for what is no id or GUID.
func (c *call) schemaName() (name schemaid.Name, guid schemaid.GUID) {
	if id, err := strconv.ParseInt(c.values["id"], 10, 32); err == nil {
		return schemaid.OfID(int32(id)), guid
	}
	if given := c.values["guid"]; given != "" && guid.UnmarshalText([]byte(given)) == nil {
		return schemaid.OfGUID(guid), guid
	}
	return 0, guid
}

// schemaIn returns the schema that the path names, and the versions that have it under that name. The parameter subject says in which
// context an id is meant. A deserializer that knows no contexts gets the id of its subject in another one, if the default has none.
func (c *call) schemaIn(s *subjects.State) (*subjects.Schema, []*subjects.Version, error) {
	subject, err := subjects.ParseScope(c.qualify(c.query.Get("subject")))
	if err != nil {
		return nil, nil, err
	}
	context, _ := subjects.SplitContext(subject)
	name, guid := c.schemaName()
	if v := s.ImportedFor(name, []string{subject}); v != nil {
		context, _ = subjects.SplitContext(v.Subject)
	}
	switch stored := s.Schema(name); {
	case name.IsGUID() && stored != nil && stored.GUID == guid:
		return stored, slices.Collect(s.Holders(stored.ID)), nil
	case name.IsGUID():
	case context == "" && stored != nil:
		return stored, s.HoldersIn("", stored.ID), nil
	case context != "":
		if holders := s.HoldersIn(context, int32(name)); len(holders) > 0 {
			return s.SchemaOf(holders[0]), holders, nil
		}
	}
	return nil, nil, fmt.Errorf("%w: %.40q", subjects.ErrNoSchema, c.values["id"]+c.values["guid"])
}

// getSchema asks the metadata only for a schema that this broker does not know, or if an import into a context could matter.
func getSchema(c *call) (any, error) {
	get := func(s *subjects.State) (any, error) {
		stored, holders, err := c.schemaIn(s)
		if err != nil {
			return nil, err
		}
		if len(holders) == 0 || c.values["guid"] != "" {
			return c.describe(s, &subjects.Version{}, stored)
		}
		d, err := c.describe(s, holders[0], stored)
		d.Subject, d.Version, d.Deleted = "", 0, false
		return d, err
	}
	if cached := c.registry.Cached(); cached.Size.ImportedInContexts == 0 {
		if answer, err := get(cached); err == nil {
			return answer, nil
		}
	}
	return c.find(get)
}

// getVersion shows any role a version that a schema refers to, because that schema cannot be read without it.
func getVersion(c *call) (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	return c.find(func(s *subjects.State) (any, error) {
		v, err := s.Version(c.subject, number, c.flag("deleted"))
		if err != nil || number == subjects.Latest || !s.IsReferenced(v) {
			if err := c.authorize(authz.Lookup, c.subject); err != nil {
				return nil, err
			}
		}
		if err != nil {
			return nil, err
		}
		return c.describe(s, v, s.SchemaOf(v))
	})
}

// getByMetadata finds the newest version whose metadata has all the given properties.
func getByMetadata(c *call) (any, error) {
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) {
		return nil, fmt.Errorf("%w: each key needs a value", errBadRequest)
	}
	return c.find(func(s *subjects.State) (any, error) {
		for _, v := range slices.Backward(s.Versions(c.subject, c.flag("deleted"))) {
			var metadata struct{ Properties map[string]any }
			_ = json.Unmarshal(s.SchemaOf(v).Metadata, &metadata) // then it has no properties
			if slices.EqualFunc(keys, values, func(key, value string) bool { return metadata.Properties[key] == value }) {
				return c.describe(s, v, s.SchemaOf(v))
			}
		}
		return nil, fmt.Errorf("%w: no version of %.300q has these properties", subjects.ErrNoSchema, c.subject)
	})
}
