package doctor

import (
	"fmt"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/sys/selfreport"
)

func namespacesOf(f *facts, found *findings) []selfreport.Namespace {
	if f.NamespacesError != "" {
		found.add("The policies could not be read: "+f.NamespacesError+".", "Run this again when the bookies answer.")
	}
	return f.Namespaces
}

func topicsOf(s selfreport.Sample) string {
	if s.Count == 1 {
		return session.Short(s.First)
	}
	return fmt.Sprintf("%s and %s of its namespace", session.Short(s.First), units.Plural(s.Count-1, "other topic"))
}

// checkBacklogs passes a namespace without a limit if each of its topics has its own.
func checkBacklogs(f *facts, found *findings) {
	for _, ns := range namespacesOf(f, found) {
		switch {
		case !ns.LimitsBacklog && (ns.Topics == 0 || ns.Unlimited.Count > 0):
			found.add("Backlogs have no limit, so one forgotten subscription or group fills the disks.",
				"Set backlog-size, backlog-age or message-ttl with geminga policies set.", ns.Name)
		case ns.Unlimited.Count > 0:
			found.add("Topics have turned off their namespace's limit on backlogs.",
				"geminga policies list TOPIC shows which policy does that.", topicsOf(ns.Unlimited))
		}
	}
}

func checkRetention(f *facts, found *findings) {
	for _, ns := range namespacesOf(f, found) {
		if ns.Unkept.Count > 0 {
			found.add("Topics have no subscription and no retention, so their messages are deleted.",
				"Create the subscriptions, or set a retention with geminga policies set.", topicsOf(ns.Unkept))
		}
	}
}

func checkAutoCreation(f *facts, found *findings) {
	for _, b := range f.brokers() {
		if b.Clients.CreatesTopics || b.Clients.CreatesNamespaces {
			found.add("A misspelled name creates a topic or a namespace that nobody reads.",
				"Set allowAutoTopicCreation=false and allowAutoNamespaceCreation=false.", b.Name)
		}
	}
}
