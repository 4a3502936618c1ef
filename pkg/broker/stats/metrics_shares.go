package stats

import "geminga/pkg/observe/series"

func (r *snapshot) shareGroupRows() (rows []subscriptionRow) {
	for _, s := range r.subs {
		if s.ShareGroup != nil {
			rows = append(rows, s)
		}
	}
	return rows
}

func (tb *tableBuilder) shareGroupTable() table {
	labels := topicLabelling[subscriptionRow](tb).with(
		textLabel("messaging.consumer.group.name", func(r *subscriptionRow) string { return r.name }),
	)
	return newTable(tb, (*snapshot).shareGroupRows, labels,
		series.UpDown("geminga.broker.kafka.share.beyond_retention", "By",
			"Bytes that a share group has not finished, and that the topic's retention would have deleted.",
			func(r *subscriptionRow) int64 { return r.ShareGroup.BytesBeyondRetention }),
		series.UpDown("geminga.broker.kafka.share.dead_letters.waiting", "{message}",
			"Records that wait for the dead-letter topic of a share group after a write has failed.", failedDeadLetters))
}

// failedDeadLetters leaves out those that are only on their way, of which a busy group always has some.
func failedDeadLetters(r *subscriptionRow) int64 {
	if r.ShareGroup.DeadLetterError == "" && r.loaded.open != nil {
		return 0
	}
	return r.ShareGroup.DeadLettersWaiting
}
