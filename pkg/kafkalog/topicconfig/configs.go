package topicconfig

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
)

// Configs are the values that a topic sets, by their names.
type Configs map[string]string

// Change sets or deletes a config, or adds items to a list or takes them out. A list that is not set has its default.
func (c Configs) Change(op kmsg.IncrementalAlterConfigOp, name string, value *string) error {
	d, err := definitionOf(name)
	switch {
	case op == kmsg.IncrementalAlterConfigOpDelete:
		delete(c, name)
		return err
	case err != nil:
		return err
	case value == nil:
		return fmt.Errorf("%w: %s has no value", ErrInvalid, name)
	}
	next, err := d.parse(*value)
	switch {
	case err != nil, op == kmsg.IncrementalAlterConfigOpSet:
	case d.kind != kmsg.ConfigTypeList:
		err = fmt.Errorf("%w: %s is not a list, so it can only be set or deleted", ErrInvalid, name)
	case op == kmsg.IncrementalAlterConfigOpAppend:
		next, err = d.parse(c.value(name) + "," + next)
	case op == kmsg.IncrementalAlterConfigOpSubtract:
		unwanted := items(next)
		next = strings.Join(slices.DeleteFunc(items(c.value(name)), func(item string) bool {
			return slices.Contains(unwanted, item)
		}), ",")
	default:
		err = fmt.Errorf("%w: there is no operation %d for %s", ErrInvalid, op, name)
	}
	if err == nil {
		c[name] = next
	}
	return err
}

// Reset deletes all configs but the mark of a move, which a tool that sets a topic's configs knows nothing of.
func (c Configs) Reset() {
	maps.DeleteFunc(c, func(name, _ string) bool { return name != kafkaimport.Config })
}

// value returns the default for a config that is not set.
func (c Configs) value(name string) string {
	if v, ok := c[name]; ok {
		return v
	}
	d, _ := definitionOf(name)
	return d.fallback
}

// number is for values that Change has checked. It returns -1, which is no limit, for others.
func (c Configs) number(name string) int64 {
	n, err := strconv.ParseInt(c.value(name), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

func (c Configs) cleanup() (compacts, deletes bool) {
	list := items(c.value(cleanupPolicy))
	return slices.Contains(list, "compact"), slices.Contains(list, "delete")
}
