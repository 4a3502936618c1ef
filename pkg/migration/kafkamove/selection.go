package kafkamove

import (
	"path"
	"slices"
	"strings"
)

// providerTopics are those in which a hosted Kafka or a distribution keeps its own state. They mean nothing on another cluster,
// and some get records all the time, which would hold up the switch. The topics of ksqlDB and of a schema registry are not among
// them, because those programs can run on Geminga.
//
//nolint:gochecknoglobals // a constant table
var providerTopics = []string{
	"__amazon_msk_*",
	"__confluent*", "_confluent-command", "_confluent-controlcenter*", "_confluent-license", "_confluent-link-metadata",
	"_confluent-metadata-auth", "_confluent-metrics", "_confluent-monitoring", "_confluent-quotas", "_confluent-telemetry-metrics",
	"_confluent-tier-state", "_confluent_balancer_*", "confluent-audit-log-events",
	"__redpanda*", "_redpanda*",
	"__strimzi*", "strimzi.cruisecontrol.*", "__CruiseControlMetrics", "__KafkaCruiseControl*",
	"__remote_log_metadata",
}

// selects reports whether the patterns choose a topic.
func (o *Options) selects(topic string) bool {
	return topic != JournalTopic && (len(o.Only) == 0 || matchesAny(o.Only, topic)) && !matchesAny(o.Exclude, topic)
}

func (o *Options) selectsAll() bool { return len(o.Only)+len(o.Exclude) == 0 }

// leavesToProvider reports that a topic is the provider's own, and is not asked for by its exact name.
func (o *Options) leavesToProvider(topic string) bool {
	return matchesAny(providerTopics, topic) && !slices.Contains(o.Only, topic)
}

func matchesAny(patterns []string, topic string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, topic) // New has checked it
		return ok
	})
}

// coversSubject is false for the subjects that are named after a topic outside the survey, on either cluster.
func (s *survey) coversSubject(subject string) bool {
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(subject, suffix); ok {
			return s.byName[topic] != nil || !s.allNames[topic]
		}
	}
	return true
}
