package stats

import (
	"slices"

	"geminga/pkg/observe/series"
)

// transactionRows leaves out the topics that no transaction has written to since they were opened.
func (r *snapshot) transactionRows() []topicRow {
	return slices.DeleteFunc(slices.Clone(r.topicStats), func(t topicRow) bool {
		return t.OngoingTxnCount+t.CommittedTxnCount+t.AbortedTxnCount == 0
	})
}

func topicTransactionColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		series.UpDown("geminga.broker.topic.transaction.open", "{transaction}", "Open transactions that have written to a topic.",
			func(r *topicRow) int64 { return r.OngoingTxnCount }),
		series.Counter("geminga.broker.topic.transaction.ended", "{transaction}",
			"Transactions that have written to a topic and ended.",
			func(r *topicRow) int64 { return r.CommittedTxnCount }).With("pulsar.transaction.status", "committed"),
		series.Also("aborted", func(r *topicRow) int64 { return r.AbortedTxnCount }),
		series.Gauge("geminga.broker.topic.transaction.age", "s",
			"Age of the open transaction that holds back a topic's readers; 0: none.",
			func(r *topicRow) int64 {
				if r.OldestTransaction == nil {
					return 0
				}
				return r.OldestTransaction.AgeSeconds
			}).By(series.Max),
	}
}
