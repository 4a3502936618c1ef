package inventory

import (
	"cmp"
	"iter"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
)

// ShareFigures are those that only the subscription of a share group has. They are as in topicstats.ShareGroup.
type ShareFigures struct {
	BytesBeyondRetention int64  `json:"bytesBeyondRetention,omitempty"`
	DeadLettersWaiting   int64  `json:"deadLettersWaiting,omitempty"`
	DeadLetterError      string `json:"deadLetterError,omitempty"`
}

func (f *ShareFigures) add(o ShareFigures) {
	f.BytesBeyondRetention += o.BytesBeyondRetention
	f.DeadLettersWaiting += o.DeadLettersWaiting
	f.DeadLetterError = cmp.Or(f.DeadLetterError, o.DeadLetterError)
}

// explain adds to the words of a subscription what is wrong with its share group, even while its backlog moves.
func (f *ShareFigures) explain(w words) words {
	if f.DeadLetterError != "" {
		w.why += " The last attempt to write dead letters has failed: " + f.DeadLetterError + "."
	}
	if f.BytesBeyondRetention > 0 {
		w.why += " The share group keeps records that the topic's retention would have deleted."
		w.advice += " To let retention delete them, set " + policy.ConfigRetentionOverShares + "=true on the topic."
	}
	return words{strings.TrimSpace(w.why), strings.TrimSpace(w.advice)}
}

// ShareGroups yields the subscriptions of share groups, with the names of their topics.
func (s *Snapshot) ShareGroups() iter.Seq2[naming.TopicName, Subscription] {
	return func(yield func(naming.TopicName, Subscription) bool) {
		for _, t := range s.topics {
			for _, sub := range t.subscriptions {
				if sub.ShareGroup && !yield(t.name, *sub) {
					return
				}
			}
		}
	}
}
