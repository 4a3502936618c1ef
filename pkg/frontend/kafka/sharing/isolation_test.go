package sharing_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

const deliveryLimit = "share.delivery.count.limit"

// failTogether has so many workers fetch everything and die.
func (r *rig) failTogether(times int) {
	for range times {
		m := r.join()
		m.fetch(9)
		m.hangUp()
	}
}

func TestARecordThatEndsItsWorkerIsGivenUpAlone(t *testing.T) {
	for name, end := range map[string]func(*member){"it dies": (*member).hangUp, "it closes its consumer": (*member).leave} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.produce(0, "xab")
				for _, want := range []string{"x1 a1 b1", "x2 a2 b2", "x3 a3 b3", "x4", "x5"} {
					m := r.join()
					r.want(m.fetch(9), want)
					r.want(m.fetch(9), "") // its client fetches ahead
					end(m)
				}
				m := r.join()
				r.want([]any{m.fetch(9), m.ack(1, accept), m.fetch(9), m.ack(2, accept)}, "[a4 0 b4 0]")
				r.want(r.progress(), "start 3, lag 0")
				r.want(r.stats().ShareGroup.Dropped, 1)
				r.want(r.Topics.TopicEnv.Metrics.ShareDropped.Load(), 1)
			})
		})
	}
}

func TestWorkersThatHandleOneRecordEachLoseNone(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "abcdefgh")
		for offset, letter := range "abcdefgh" {
			m := r.join()
			r.want(m.fetch(9)[:1], string(letter))
			r.want(m.ack(int64(offset), accept), 0)
			m.fetch(9) // its client fetches ahead
			m.leave()
		}
		r.want(r.stats().ShareGroup.Dropped, 0)
	})
}

func TestIsolationCoversAllPartitions(t *testing.T) {
	withRig(t, func(r *rig) {
		r.must(admin.NewTopicAdmin(&r.Core, nil, false).Grow(r.t.Context(), brokertest.Parse(r.t, "t"), 2))
		r.want(r.configure(r.root, deliveryLimit, "2"), 0)
		r.produce(0, "a")
		r.produce(1, "b")
		failing, busy := r.join(), r.join()
		r.want(failing.fetch(9), "a1")
		busy.partition = 1
		r.want(busy.fetch(9), "b1")
		failing.hangUp()
		r.produce(1, "c")
		busy.partition = 0 // its session now has both
		r.want(busy.fetch(9), "")
		busy.partition = 1
		r.want(busy.ack(0, accept), 0)
		busy.partition = 0
		r.want([]any{busy.fetch(9), busy.fetch(9), r.stats().UnackedMessages}, "[a2  1]")
		busy.partition = 1
		r.want(busy.fetch(9), "")
		other := r.join()
		other.partition = 1
		r.want(other.fetch(9), "c1")
	})
}

func TestAFetchThatIsHeldBackReturnsSoThatItsClientCanAcknowledge(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "ab")
		r.failTogether(3)
		m := r.join()
		r.want(m.fetch(9), "a4")
		req, began := m.fetchRequest(9), time.Now()
		req.MaxWaitMillis = 10_000
		r.want(m.shown(kafkatest.Call[*kmsg.ShareFetchResponse](m.c, req)), "")
		r.want(time.Since(began) < 10*time.Millisecond, true)
	})
}

func TestAWorkerThatHangsUsesUpNoRecordThatItsClientFetches(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(r.configure(r.root, deliveryLimit, "2"), 0)
		r.produce(0, "xa")
		r.failTogether(1)
		hanging := r.join()
		r.want(hanging.fetch(9), "x2")
		r.pause(31 * time.Second)
		r.want(hanging.fetch(9), "a2")
		r.pause(31 * time.Second)
		slow := r.join()
		r.want(slow.fetch(9), "a3")
		r.want(r.stats().ShareGroup.Dropped, 1)
	})
}

func TestARecordThatOutlastsEveryLockIsGivenUp(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "x")
		m := r.join()
		for _, want := range strings.Fields("x1 x2 x3 x4 x5") {
			r.want(m.fetch(9), want)
			r.pause(31 * time.Second)
			r.want(m.ack(0, release), 121)
		}
		r.want(r.progress(), "start 1, lag 0")
	})
}

func TestAMemberThatAnotherBrokerHasReservedGetsNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "abc")
		m := r.join()
		reserve := func(lasts time.Duration) bool {
			return r.kafka.ForREST().Shares.ReserveMember(kafkaadmin.Reservation{
				Group: r.group, Member: m.id, Role: "ann", Broker: "another", Millis: lasts.Milliseconds(),
			}).Busy
		}
		r.want([]any{reserve(time.Second), m.fetch(1), reserve(0), m.fetch(1)}, "[false  false a1]")
		r.want([]any{reserve(time.Second), m.ack(0, accept), reserve(time.Hour), m.fetch(1)}, "[true 0 false ]")
		r.want(r.join().fetch(1), "b1")
		r.pause(4 * time.Second) // that broker has died
		r.want(m.fetch(1), "c1")
	})
}

func TestABrokerThatDoesNotAnswerDelaysALastDeliveryForAWhile(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "a")
		r.failTogether(3)
		m := r.join()
		r.want(m.ack(0), 123)
		m.epoch = 0
		r.want(m.fetch(0), "")
		r.others.Set(ownership.Member{ID: "silent"})
		r.want(m.fetch(9), "")
		r.pause(11 * time.Second)
		r.want(m.fetch(9), "a4")
	})
}
