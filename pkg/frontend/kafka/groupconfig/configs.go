package groupconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/topicconfig"
)

// Configs are those that a group has set.
type Configs map[string]string

// Settings are the configs in force.
type Settings struct {
	// Back is how far before now a group begins in a partition: Latest, Earliest, or a duration.
	Back                              time.Duration
	Lock                              time.Duration
	SessionTimeout, HeartbeatInterval time.Duration
	DeliveryLimit, MaxLocks           int
	Committed, Renews                 bool
	DeadLetterTopic                   string // as a Kafka client names it; empty: none
	CopiesRecords                     bool   // dead letters have the key, the value and the headers of their records
}

// The configs of the dead-letter topic.
const (
	DeadLetterTopic = "errors.deadletterqueue.topic.name"
	CopyRecord      = "errors.deadletterqueue.copy.record.enable"
)

// The values of Settings.Back that are no duration.
const (
	Latest   time.Duration = -1
	Earliest time.Duration = -2
)

type definition struct {
	name, fallback string
	kind           kmsg.ConfigType
	set            func(*Settings, string) error
}

var definitionTable = []definition{
	{CopyRecord, "false", kmsg.ConfigTypeBoolean, either("true", "false", func(s *Settings, first bool) { s.CopiesRecords = first })},
	{DeadLetterTopic, "", kmsg.ConfigTypeString, setDeadLetterTopic},
	{"share.auto.offset.reset", "latest", kmsg.ConfigTypeString, setReset},
	{"share.delivery.count.limit", "5", kmsg.ConfigTypeInt, number(2, 30_000, func(s *Settings, n int) { s.DeliveryLimit = n })},
	{"share.heartbeat.interval.ms", "5000", kmsg.ConfigTypeInt,
		number(100, 60_000, func(s *Settings, n int) { s.HeartbeatInterval = millis(n) })},
	{"share.isolation.level", "read_uncommitted", kmsg.ConfigTypeString,
		either("read_committed", "read_uncommitted", func(s *Settings, first bool) { s.Committed = first })},
	{"share.partition.max.record.locks", "2000", kmsg.ConfigTypeInt,
		number(100, 100_000, func(s *Settings, n int) { s.MaxLocks = n })},
	{"share.record.lock.duration.ms", "30000", kmsg.ConfigTypeInt,
		number(1000, 3_600_000, func(s *Settings, n int) { s.Lock = millis(n) })},
	{"share.renew.acknowledge.enable", "true", kmsg.ConfigTypeBoolean,
		either("true", "false", func(s *Settings, first bool) { s.Renews = first })},
	{"share.session.timeout.ms", "45000", kmsg.ConfigTypeInt,
		number(1000, 1_800_000, func(s *Settings, n int) { s.SessionTimeout = millis(n) })},
}

func millis(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func number(least, most int, set func(*Settings, int)) func(*Settings, string) error {
	return func(s *Settings, text string) error {
		n, err := strconv.Atoi(text)
		if err != nil || n < least || n > most {
			return fmt.Errorf("must be from %d to %d", least, most)
		}
		set(s, n)
		return nil
	}
}

func either(first, second string, set func(*Settings, bool)) func(*Settings, string) error {
	return func(s *Settings, text string) error {
		if !strings.EqualFold(text, first) && !strings.EqualFold(text, second) {
			return fmt.Errorf("must be %s or %s", first, second)
		}
		set(s, strings.EqualFold(text, first))
		return nil
	}
}

func setDeadLetterTopic(s *Settings, text string) error {
	if strings.HasPrefix(text, "__") {
		return errors.New("must name a topic that does not begin with two underscores")
	}
	s.DeadLetterTopic = text
	return nil
}

// byDuration has ISO 8601's days, hours, minutes and seconds. Together they cannot overflow a time.Duration.
var byDuration = regexp.MustCompile(
	`(?i)^by_duration:P(?:(\d{1,4})D)?(?:T(?:(\d{1,5})H)?(?:(\d{1,7})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?$`)

func setReset(s *Settings, text string) error {
	switch parts := byDuration.FindStringSubmatch(text); {
	case text == "latest":
		s.Back = Latest
	case text == "earliest":
		s.Back = Earliest
	case parts == nil || cmp.Or(parts[1:]...) == "":
		return fmt.Errorf("must be latest, earliest, or a duration such as %s", "by_duration:PT1H")
	default:
		s.Back = 0
		for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
			n, _ := strconv.ParseFloat(parts[i+1], 64) // a missing part is 0
			s.Back += time.Duration(n * float64(unit))
		}
	}
	return nil
}

// Settings returns an error that wraps topicconfig.ErrInvalid for a value that is not allowed.
func (c Configs) Settings() (s Settings, _ error) {
	for _, d := range definitionTable {
		value, own := c[d.name]
		if !own {
			value = d.fallback
		}
		if err := d.set(&s, value); err != nil {
			return s, fmt.Errorf("%w: %s %w, not %.100q", topicconfig.ErrInvalid, d.name, err, value)
		}
	}
	if s.HeartbeatInterval >= s.SessionTimeout {
		return s, fmt.Errorf("%w: share.heartbeat.interval.ms must be below share.session.timeout.ms", topicconfig.ErrInvalid)
	}
	return s, nil
}

// Reset removes all configs.
func (r *Record) Reset() { clear(r.Configs) }

// Change sets or deletes a config. Settings checks the value.
func (r *Record) Change(op kmsg.IncrementalAlterConfigOp, name string, value *string) error {
	c := r.Configs
	r.DeadLettersChanged = r.DeadLettersChanged || name == DeadLetterTopic || name == CopyRecord
	switch {
	case !slices.ContainsFunc(definitionTable, func(d definition) bool { return d.name == name }):
		return fmt.Errorf("%w: groups have no config %.100q here; they have share.* and errors.deadletterqueue.*",
			topicconfig.ErrInvalid, name)
	case op == kmsg.IncrementalAlterConfigOpDelete:
		delete(c, name)
	case op != kmsg.IncrementalAlterConfigOpSet || value == nil:
		return fmt.Errorf("%w: %s can only be set to a value, or deleted", topicconfig.ErrInvalid, name)
	default:
		c[name] = strings.TrimSpace(*value)
	}
	return nil
}

// Entries returns all configs, sorted.
func (c Configs) Entries() (all []topicconfig.Entry) {
	for _, d := range definitionTable {
		e := topicconfig.Entry{Name: d.name, Value: d.fallback, Type: d.kind, Source: kmsg.ConfigSourceDefaultConfig}
		if value, own := c[d.name]; own {
			e.Value, e.Source = value, kmsg.ConfigSourceGroupConfig
		}
		all = append(all, e)
	}
	return all
}

func (c Configs) clone() Configs {
	copied := Configs{}
	maps.Copy(copied, c)
	return copied
}
