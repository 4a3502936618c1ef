package kafkamove

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// keepingConfigNames decide what a topic keeps. Kafka calls their values defaults even if an older name, such as
// log.retention.hours, has set them.
var keepingConfigNames = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
	"segment.ms", "segment.bytes",
}

// retiredConfigNames are taken by Geminga although it shows no default for them.
var retiredConfigNames = []string{"message.timestamp.difference.max.ms"}

const maxMessageBytes = "max.message.bytes"

// staysBehind is true of the configs that speak of a cluster's own brokers and storage.
func staysBehind(name string) bool {
	return name == kafkaimport.Config || strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.") ||
		strings.HasSuffix(name, ".throttled.replicas")
}

// chooseConfigs takes those that the topic sets, and those that it inherits where Geminga's default differs.
func (t *topic) chooseConfigs(source kafkaclient.Settings, defaults map[string]string, findings *migration.Findings) {
	t.configs, t.compacted = map[string]string{}, strings.Contains(source["cleanup.policy"].Value, "compact")
	t.deletes, t.sourceConfigs = strings.Contains(source["cleanup.policy"].Value, "delete"), source
	for _, name := range slices.Sorted(maps.Keys(source)) {
		c := source[name]
		byDefault, known := defaults[name]
		movable := (known || slices.Contains(retiredConfigNames, name)) && !staysBehind(name)
		inherited := c.Value != byDefault && (!c.Default || slices.Contains(keepingConfigNames, name))
		if movable && (c.Own || inherited) {
			t.configs[name] = c.Value
		} else if c.Own {
			findings.Add(migration.Note, fmt.Sprintf("The config %s is not copied.", name), t.name)
		}
	}
	size, _ := strconv.Atoi(t.configs[maxMessageBytes])
	most, _ := strconv.Atoi(defaults[maxMessageBytes])
	if size > most {
		delete(t.configs, maxMessageBytes)
		findings.Add(migration.Note,
			"max.message.bytes is above Geminga's maxMessageSize. A larger batch stops the copy.", t.name)
	}
}

// compareConfigs sets the changes that the topic needs on Geminga. A topic that the migration takes over gets all of Kafka's
// configs. From then on, a config changes only if it has changed on Kafka, and is still as it was copied on Geminga.
func (t *topic) compareConfigs(l *journal, defaults map[string]string, findings *migration.Findings) {
	var copied map[string]string
	if !l.decode(configsEntry(t.name), &copied) { // a version without a journal has begun the copy
		copied = t.configs
	}
	has := func(configs map[string]string, name string) bool {
		actual := t.targetConfigs[name]
		if value, set := configs[name]; set {
			return actual.Value == value
		}
		return !actual.Own || actual.Value == defaults[name]
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(t.configs)), maps.Keys(t.targetConfigs))
	slices.Sort(names)
	t.changes = map[string]*string{}
	for _, name := range slices.Compact(names) {
		switch value, set := t.configs[name]; {
		case staysBehind(name) || has(t.configs, name):
		case t.begun() && !has(copied, name):
			t.hasOwnRetention = t.hasOwnRetention || slices.Contains([]string{"cleanup.policy", "retention.ms", "retention.bytes"}, name)
			findings.Add(migration.Note, fmt.Sprintf("The config %s was changed on Geminga, and stays so.", name), t.name)
		case set:
			t.changes[name] = &value
		default:
			t.changes[name] = nil
		}
	}
}
