package sharing_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/policy"
)

// A consumer chooses how long its fetch waits. One that has begun before a revocation must not bring a record from after it.
func TestAFetchThatWaitsGetsNothingAfterARevocation(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "a")
		ann, bob := r.join(), r.dial("bob")
		r.want(ann.fetch(9), "a1")
		shareFetch, fetch := ann.fetchRequest(9), kmsg.NewPtrFetchRequest()
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = 1, 1<<20
		fetch.Version, fetch.MinBytes, fetch.MaxBytes = 12, 1, 1<<20
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		shareFetch.MaxWaitMillis, fetch.MaxWaitMillis = 20_000, 20_000
		ann.c.Send(shareFetch)
		bob.Send(fetch)
		r.pause(time.Second)

		r.edit(func(p *policy.Policies) { p.Permissions.Roles = nil })
		r.produce(0, "b")
		if shared := ann.c.Receive(shareFetch).(*kmsg.ShareFetchResponse); len(shared.Topics) > 0 {
			r.want(ann.shown(shared), "")
		}
		r.want(len(bob.Receive(fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches), 0)
		r.want(ann.fetch(9), "error 30")
	})
}
