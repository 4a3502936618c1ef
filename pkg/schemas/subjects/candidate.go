package subjects

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/protofile"
)

// Request is a schema that a client brings for a subject.
type Request struct {
	Content
	// In the mode IMPORT, ID is required, and the other two are optional.
	ID      int32         `json:"id"`
	Version int32         `json:"version"`
	GUID    schemaid.GUID `json:"guid"`

	Subject   string `json:"-"`
	Normalize bool   `json:"-"`
}

// Candidate is a valid Request. It is for one goroutine.
type Candidate struct {
	// Parsed is nil for a schema that is not valid here, and that another registry has stored. Such a schema can be imported, found and
	// served. It cannot be compared, and the brokers decode no record with it.
	Parsed *Parsed
	Schema Schema // without an id, unless it is imported
	// LeftToTopic lets the strategy of the subject's topic take the place of the default level, as long as the subject has only
	// versions that were made for that topic.
	LeftToTopic bool

	version   Version
	normalize bool
	pinned    []*Schema           // what the references stood for when it was parsed
	verdicts  map[direction]error // so that a transaction is repeated quickly
}

// Prepare parses a request.
func (r *Registry) Prepare(ctx context.Context, s *State, req Request) (*Candidate, error) {
	c := &Candidate{
		Schema:    Schema{Content: req.Content, ID: max(0, req.ID), Imported: req.ID > 0},
		version:   Version{Subject: req.Subject, Number: max(0, req.Version)},
		normalize: req.Normalize || *cmp.Or(s.InForce(req.Subject).Normalize, new(false)), verdicts: map[direction]error{},
	}
	if topic, ok := r.TopicOf(req.Subject); ok {
		c.version.Topic = topic.String()
	}
	own := &c.Schema
	own.Type, own.Text = cmp.Or(own.Type, Avro), strings.TrimPrefix(own.Text, "\ufeff")
	if n := own.size(); n > MaxSchemaSize || strings.TrimSpace(own.Text) == "" {
		return nil, fmt.Errorf("%w: it is empty, or has more than %d bytes", ErrInvalid, MaxSchemaSize)
	}
	if err := cmp.Or(c.pinReferences(s), sortObject(&own.Metadata, "metadata"), sortObject(&own.RuleSet, "ruleSet")); err != nil {
		return nil, err
	}
	if err := c.parse(ctx, r.parser, s); err != nil {
		return nil, err
	}
	if own.Imported {
		own.GUID = cmp.Or(req.GUID, own.GUID)
	}
	return c, nil
}

// Unregistered returns a candidate that can only be checked. It is for a Protobuf file whose imports have no subjects yet.
func Unregistered(subject string, file *protofile.File) *Candidate {
	return &Candidate{
		Parsed: &Parsed{Protobuf: file}, Schema: Schema{Content: Content{Type: Protobuf}},
		version: Version{Subject: subject}, verdicts: map[direction]error{},
	}
}

// parse also identifies the schema. It lets one through that does not parse if that is imported, or if the subject has imported it.
func (c *Candidate) parse(ctx context.Context, p *parser, s *State) (err error) {
	given := c.Schema
	c.Parsed, err = p.parse(ctx, s, &c.Schema)
	if err == nil {
		if err = c.identify(); err != nil {
			err = fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	if !errors.Is(err, ErrInvalid) {
		return err
	}
	c.Parsed, c.Schema = nil, given
	text := bytes.NewBufferString("unparsed ")
	if json.Compact(text, []byte(given.Text)) != nil {
		text.WriteString(strings.TrimSpace(given.Text))
	}
	c.Schema.Digest, c.Schema.GUID = given.digestWith(text.String()), given.guid()
	c.Schema.Normal = c.Schema.Digest
	if given.Imported || c.Find(s, true) != nil {
		return nil
	}
	return err
}

func (c *Candidate) pinReferences(s *State) error {
	c.Schema.References = slices.Clone(c.Schema.References)
	for i := range c.Schema.References {
		r := &c.Schema.References[i]
		var v *Version
		subject, err := ParseReference(r.Subject, c.version.Subject)
		if err == nil {
			v, err = s.Version(subject, r.Version, true)
		}
		if err != nil {
			return fmt.Errorf("%w: the reference %.200q: %s", ErrInvalid, r.Name, err.Error())
		}
		r.Subject, r.Version, c.pinned = v.Subject, v.Number, append(c.pinned, s.SchemaOf(v))
	}
	return nil
}

// checkReferences is for the state that the candidate is added to.
func (c *Candidate) checkReferences(s *State) error {
	for i, r := range c.Schema.References {
		v, _ := s.Version(r.Subject, r.Version, c.Schema.Imported)
		if v == nil || s.SchemaOf(v).Digest != c.pinned[i].Digest {
			return fmt.Errorf("%w: the reference %.200q is to a version that has been deleted", ErrInvalid, r.Name)
		}
	}
	return nil
}

// sortObject makes equal objects the same text, and an empty one none.
func sortObject(text *json.RawMessage, name string) (err error) {
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(*text))
	d.UseNumber()
	if len(*text) > 0 && d.Decode(&object) != nil {
		return fmt.Errorf("%w: %s must be an object", ErrInvalid, name)
	}
	*text = nil
	if len(object) > 0 {
		*text, err = json.Marshal(object)
	}
	return err
}

// identify sets the text that is stored, the digests and the GUID. An imported text stays, because its GUID depends on it.
func (c *Candidate) identify() (err error) {
	own, printed := &c.Schema, c.Schema.Text
	var exact, normal string
	switch p := c.Parsed; {
	case p.Avro != nil:
		printed, exact, normal = p.Avro.Printed, p.Avro.Printed, p.Avro.Printed
	case p.JSON != nil && c.normalize:
		printed, exact, normal = p.JSON.Sorted, p.JSON.Sorted, p.JSON.Sorted
	case p.JSON != nil:
		printed, exact, normal = p.JSON.Compact, p.JSON.Compact, p.JSON.Sorted
	default:
		exact, normal = p.Protobuf.Identity()
		if protofile.IsSerialized(own.Text) {
			own.Descriptor = own.Text
			printed, err = p.Protobuf.Text()
		}
	}
	if !own.Imported || own.Descriptor != "" {
		own.Text = printed
	}
	own.Digest, own.Normal, own.GUID = own.digestWith(exact), own.digestWith(normal), own.guid()
	return err
}

// digestWith is stored: never change how it is made.
func (c Content) digestWith(text string) string {
	references := slices.SortedStableFunc(slices.Values(c.References), func(a, b Reference) int {
		return cmp.Compare(a.Name, b.Name)
	})
	h := sha256.New()
	fmt.Fprintf(h, "%s %q %q %q", c.Type, text, c.Metadata, c.RuleSet)
	for _, r := range references {
		fmt.Fprintf(h, " %q %q %d", r.Name, r.Subject, r.Version)
	}
	return base64.RawStdEncoding.EncodeToString(h.Sum(nil))
}

// guid hashes text and references as Confluent's registry does.
func (c Content) guid() schemaid.GUID {
	b := []byte(c.Text)
	for _, r := range c.References {
		b = binary.BigEndian.AppendUint32(append(b, r.Name+r.Subject...), uint32(r.Version))
	}
	return md5.Sum(slices.Concat(b, c.Metadata, c.RuleSet))
}

// Find returns the version of the subject that has the candidate, or nil.
func (c *Candidate) Find(s *State, deletedToo bool) *Version {
	return c.find(s, deletedToo, c.normalize)
}

// LookUp is Find for a client that registers nothing. It cannot help how its Protobuf library prints maps.
func (c *Candidate) LookUp(s *State, deletedToo bool) *Version {
	return c.find(s, deletedToo, c.normalize || c.Schema.Type == Protobuf)
}

func (c *Candidate) find(s *State, deletedToo, normalized bool) (found *Version) {
	for _, v := range slices.Backward(s.Versions(c.version.Subject, deletedToo)) {
		switch stored := s.SchemaOf(v); {
		case stored.Digest == c.Schema.Digest:
			return v
		case normalized && stored.Normal == c.Schema.Normal:
			found = cmp.Or(found, v)
		}
	}
	return found
}
