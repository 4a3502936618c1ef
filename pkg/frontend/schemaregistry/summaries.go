package schemaregistry

import (
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/authz"
)

// summary is a subject in a list of the console or of geminga. Confluent's API would need several requests for each.
type summary struct {
	Subject  string  `json:"subject"`
	Type     string  `json:"type"` // of the newest version
	Versions []int32 `json:"versions"`
	Level    string  `json:"level"`
	OwnLevel bool    `json:"ownLevel"`
	Mode     string  `json:"mode"`
	Topic    string  `json:"topic,omitempty"` // whose keys or values it describes
	MayWrite bool    `json:"mayWrite"`
}

// listSummaries lists the live subjects of all contexts. The parameter subject selects one, topic those of a topic's values and keys,
// and search those that contain a text.
func listSummaries(c *call) (any, error) {
	s, err := c.registry.Fresh(c.ctx)
	if err != nil {
		return nil, err
	}
	names, err := c.selectedSubjects(s)
	if err != nil {
		return nil, err
	}
	search := strings.ToLower(strings.TrimSpace(c.query.Get("search")))
	names = slices.DeleteFunc(names, func(name string) bool {
		newest := s.Newest(name)
		return newest == nil || !strings.Contains(strings.ToLower(name), search) || !c.shows(newest)
	})
	shown, err := page(c, names)
	summaries := make([]summary, len(shown))
	for i, name := range shown {
		summaries[i] = c.summarize(s, name)
	}
	return map[string]any{"total": len(names), "subjects": summaries}, err
}

func (c *call) selectedSubjects(s *subjects.State) (names []string, _ error) {
	if c.query.Has("subject") {
		name, err := subjects.ParseSubject(c.qualify(c.query.Get("subject")))
		return []string{name}, err
	}
	if c.query.Has("topic") {
		topic, err := naming.ParseTopicName(c.query.Get("topic"))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errBadRequest, err)
		}
		return c.registry.KeyAndValueSubjects(topic), nil
	}
	for v := range c.matching(s) {
		names = append(names, v.Subject)
	}
	return slices.Compact(names), nil
}

func (c *call) summarize(s *subjects.State, name string) summary {
	inForce := s.InForce(name)
	result := summary{
		Subject: name, Type: s.SchemaOf(s.Newest(name)).Type, Level: inForce.Level, OwnLevel: s.Own(name).Level != "", Mode: inForce.Mode,
		MayWrite: c.Authorizer.AuthorizeByWatch(c.identity, c.permission(authz.Produce, name)) == nil,
	}
	for _, v := range s.Versions(name, false) {
		result.Versions = append(result.Versions, v.Number)
	}
	if topic, ok := c.registry.TopicOf(name); ok {
		result.Topic = topic.String()
	}
	return result
}
