package topic

import (
	"fmt"

	"geminga/pkg/messaging/offsetlog"
)

// InspectOffsets is OpenOffsets for an operator who only looks. It stores nothing, so the topic does not become one that Kafka's
// clients have used.
func (t *Topic) InspectOffsets(done func(*offsetlog.Log, error)) {
	switch err := t.ready(); {
	case err != nil:
		done(nil, err)
	case t.managed != nil && t.opts.Offsets && t.managed.NeedsNumbering():
		done(nil, fmt.Errorf("%s: %w: it gets them when the first of Kafka's clients uses it", t.fullName, ErrNoOffsets))
	case t.offsets == nil:
		done(nil, fmt.Errorf("%s: %w", t.fullName, ErrNoOffsets))
	default:
		done(t.offsets.log, nil)
	}
}
