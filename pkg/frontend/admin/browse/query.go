package browse

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// ErrBadQuery is wrapped by the errors about parameters.
var ErrBadQuery = errors.New("bad query")

// MaxPartitions can be browsed at once.
const MaxPartitions = 1000

const offsetPrefix = "offset:"

// Query asks for a page.
type Query struct {
	from       Place
	fromID     bool   // from is a message that the caller has named
	fromTime   *int64 // in place of from
	fromOffset *int64 // in place of from
	cursor     Cursor // in place of all those
	backward   bool

	key  *string
	text string
	raw  bool // values are not decoded by their schemas

	limit, maxScanBytes, maxValueBytes int
}

// ParseQuery reads the parameters of a request.
func ParseQuery(values url.Values) (*Query, error) {
	q := &Query{text: values.Get("text"), raw: values.Get("raw") == "true"}
	if values.Get("key") != "" {
		q.key = new(values.Get("key"))
	}
	number := func(to *int, name string, usual, most int) (err error) {
		*to, err = strconv.Atoi(cmp.Or(values.Get(name), strconv.Itoa(usual)))
		if err != nil || *to < 1 || *to > most {
			return fmt.Errorf("%s must be a whole number from 1 to %d", name, most)
		}
		return nil
	}
	err := cmp.Or(q.parseStart(values.Get("from"), values.Get("cursor")), number(&q.limit, "limit", 50, 1000),
		number(&q.maxScanBytes, "maxScanBytes", 16<<20, 256<<20), number(&q.maxValueBytes, "maxValueBytes", 64<<10, maxChunked))
	switch direction := values.Get("direction"); direction {
	case "":
		q.backward = q.from == latest()
	case "forward", "backward":
		q.backward = direction == "backward"
	default:
		err = errors.New("direction must be forward or backward")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadQuery, err)
	}
	return q, nil
}

func (q *Query) parseStart(from, cursor string) error {
	var ok bool
	if cursor != "" {
		q.cursor, ok = parseCursor(cursor)
		if !ok || from != "" {
			return errors.New("cursor must be next or start of a former answer, and takes the place of from")
		}
	} else if from == "" || from == "latest" {
		q.from = latest()
	} else if number, isOffset := strings.CutPrefix(from, offsetPrefix); isOffset {
		offset, err := strconv.ParseInt(number, 10, 64)
		if err != nil || offset < 0 {
			return fmt.Errorf("an offset is a whole number from 0, not %.60q", number)
		}
		q.fromOffset = &offset
	} else if millis, err := strconv.ParseInt(from, 10, 64); err == nil {
		q.fromTime = &millis
	} else if t, err := time.Parse(time.RFC3339, from); err == nil {
		q.fromTime = new(t.UnixMilli())
	} else {
		q.from, q.fromID = parsePlace(from)
		if !q.fromID && from != "earliest" {
			return fmt.Errorf("from must be latest, earliest, milliseconds since 1970, a time such as 2030-12-31T23:59:00Z, "+
				"offset:NUMBER, or ledger:entry, not %.60q", from)
		}
	}
	return nil
}

// Values is the inverse of ParseQuery, for the query of one partition.
func (q *Query) Values() url.Values {
	values := url.Values{
		"from": {q.from.String()}, "direction": {"forward"}, "text": {q.text},
		"limit": {strconv.Itoa(q.limit)}, "maxScanBytes": {strconv.Itoa(q.maxScanBytes)},
		"maxValueBytes": {strconv.Itoa(q.maxValueBytes)},
	}
	if q.fromTime != nil {
		values.Set("from", strconv.FormatInt(*q.fromTime, 10))
	}
	if q.fromOffset != nil {
		values.Set("from", offsetPrefix+strconv.FormatInt(*q.fromOffset, 10))
	}
	if q.raw {
		values.Set("raw", "true")
	}
	if q.backward {
		values.Set("direction", "backward")
	}
	if q.key != nil {
		values.Set("key", *q.key)
	}
	return values
}

// forPartition returns the query for one of n partitions. One that a cursor lacks was added later, so all its messages are new.
func (q *Query) forPartition(partition, n int) *Query {
	one := *q
	one.cursor, one.maxScanBytes = nil, max(1, q.maxScanBytes/n)
	if q.cursor != nil {
		one.from = q.cursor[partition]
	}
	return &one
}
