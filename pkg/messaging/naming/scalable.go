package naming

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// A scalable topic, topic://t/ns/x, has no TopicName of its own. It goes by persistent://t/ns/x, because a name is never both,
// and so has that name's policies, permissions and schema. Its messages are in segments such as segment://t/ns/x/0000-7fff-1.

const (
	// maxScalableSize leaves room for the longest name of a segment.
	maxScalableSize = maxNameSize - len("/0000-ffff-9223372036854775807")
)

// ErrScalable refuses a scalable topic to a client or a request that knows no segments.
var ErrScalable = errors.New("it is a scalable topic, which only Pulsar's V5 clients can use")

// ParseAnyName is ParseTopicName that also takes topic://. It returns the persistent name for that, and scalable is set.
func ParseAnyName(s string) (_ TopicName, scalable bool, _ error) {
	rest, scalable := strings.CutPrefix(s, Scalable+"://")
	if scalable {
		s = Persistent + "://" + rest
	}
	name, err := ParseTopicName(s)
	return name, scalable, err
}

// CheckScalable returns ErrBadTopicName unless a scalable topic could have the name.
func (t TopicName) CheckScalable() error {
	fault := ""
	switch {
	case t.Domain != Persistent:
		fault = "is in the domain topic://"
	case t.Cluster != "" || strings.Contains(t.Local, "/"):
		fault = "has no slash in its name"
	case t.Partition >= 0:
		fault = "is not named like a partition"
	case len(t.String()) > maxScalableSize:
		fault = fmt.Sprintf("has a name of at most %d bytes", maxScalableSize)
	default:
		return nil
	}
	return fmt.Errorf("%w %q: a scalable topic %s", ErrBadTopicName, clip(t.String()), fault)
}

// AsScalable returns the name in the domain topic://.
func (t TopicName) AsScalable() string {
	return Scalable + "://" + t.NamespaceName().String() + "/" + t.Local
}

// IsSegment reports whether the name is that of a segment.
func (t TopicName) IsSegment() bool { return t.Domain == Segment }

// WithSegment is the name of a segment of a scalable topic. start and end are its range of hashes.
func (t TopicName) WithSegment(start, end int, id int64) TopicName {
	t.Domain, t.Local, t.Partition = Segment, fmt.Sprintf("%s/%04x-%04x-%d", t.Local, start, end, id), -1
	return t
}

// SegmentID returns the id in the name of a segment.
func (t TopicName) SegmentID() int64 {
	id, _ := strconv.ParseInt(t.Local[strings.LastIndexByte(t.Local, '-')+1:], 10, 64) // parseSegment has checked it
	return id
}

// parseSegment takes only the spelling of WithSegment, so that a segment has one name.
func parseSegment(s, rest string) (TopicName, error) {
	cut := max(0, strings.LastIndexByte(rest, '/'))
	whole, err := parseRest(s, Persistent, rest[:cut])
	if err != nil {
		return TopicName{}, err
	}
	var start, end uint16
	var id int64
	_, err = fmt.Sscanf(rest[cut:], "/%4x-%4x-%d", &start, &end, &id)
	name := whole.WithSegment(int(start), int(end), id)
	if err != nil || id < 0 || name.String() != s || whole.CheckScalable() != nil {
		return TopicName{}, fmt.Errorf("%w %q: expected segment://tenant/namespace/topic/start-end-id", ErrBadTopicName, clip(s))
	}
	return name, nil
}
