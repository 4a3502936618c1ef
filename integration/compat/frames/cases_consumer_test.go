package frames

import (
	"fmt"
	"time"
)

const (
	fromEarliest = "durable:false start_message_id:{ledgerId:0xffffffffffffffff entryId:0xffffffffffffffff} "
	fromLatest   = "durable:false start_message_id:{ledgerId:0x7fffffffffffffff entryId:0x7fffffffffffffff} "
)

func (s *session) subscribing() {
	for _, v := range topicNames {
		s.consumer(v.is, "s", "Exclusive", "").hears("SUBSCRIBE: " + v.what)
	}
	s.consumer(prefix+"new-by-consumer", "s", "Exclusive", "").hears("SUBSCRIBE: not there yet")
	s.consumer(prefix+"nothing", "s", "Exclusive", "force_topic_creation:false").hears("SUBSCRIBE: not there, without creating it")
	const topic = prefix + "ids"
	s.consumer(topic, "", "Exclusive", "").hears("SUBSCRIBE: an empty name")
	s.consumer(topic, "compacted", "Shared", "read_compacted:true").hears("SUBSCRIBE: compacted on a shared one")
	s.consumer(topic, "reader", "Exclusive", fromEarliest).hears("SUBSCRIBE: not durable, from the start")

	c := s.consumer(topic, "one", "Exclusive",
		`initialPosition:Earliest subscription_properties:{key:"team" value:"sales"}`).await("SUCCESS")
	s.consumer(topic, "one", "Exclusive", "").hears("SUBSCRIBE: a second exclusive")
	s.consumer(topic, "one", "Shared", "").hears("SUBSCRIBE: of another type")
	c.ask("CONSUMER_STATS", "consumer_id:1").hears("CONSUMER_STATS")
	c.ask("GET_LAST_MESSAGE_ID", "consumer_id:1").hears("GET_LAST_MESSAGE_ID")
	var stats struct {
		Subscriptions map[string]struct{ SubscriptionProperties map[string]string }
	}
	s.getJSON(topicsPath+"ids/stats", &stats)
	s.check("SUBSCRIBE: its properties in the stats", []string{fmt.Sprint(stats.Subscriptions["one"].SubscriptionProperties)})

	first := s.consumer(topic, "over", "Failover", `consumer_name:"b"`)
	first.hearsWithin("SUBSCRIBE: first of a failover", 3*time.Second)
	second := s.consumer(topic, "over", "Failover", `consumer_name:"a"`)
	second.hearsWithin("SUBSCRIBE: second of a failover", 3*time.Second)
	first.socket.Close()
	second.hears("SUBSCRIBE: the second when the first leaves")
}

func (s *session) acknowledging() {
	const topic = prefix + "acks"
	p := s.producer(topic, "").await("PRODUCER_SUCCESS")
	c := s.consumer(topic, "work", "Shared", `initialPosition:Earliest consumer_name:"`+chosenName+`"`).await("SUCCESS")
	for i := range uint64(3) {
		p.send(i, fmt.Sprint(i)).await("SEND_RECEIPT")
	}
	var ledger uint64
	for _, f := range c.flow(2).hears("FLOW: two of three") {
		ledger = f.GetMessage().GetMessageId().GetLedgerId()
	}
	ack := func(kind string, entry int) *conn {
		return c.ask("ACK", "consumer_id:1 ack_type:%s message_id:{ledgerId:%d entryId:%d}", kind, ledger, entry)
	}
	ack("Individual", 0).hears("ACK: with a receipt")
	ack("Individual", 0).hears("ACK: the same again")
	ack("Cumulative", 0).hears("ACK: cumulative on a shared one")
	ack("Individual", 900).hears("ACK: far ahead")
	c.tell("REDELIVER_UNACKNOWLEDGED_MESSAGES", "consumer_id:1").flow(5).hears("REDELIVER: what was not acknowledged")
	c.ask("CONSUMER_STATS", "consumer_id:1").hears("CONSUMER_STATS: with permits and unacknowledged messages")
	second := s.consumer(topic, "work", "Shared", "").await("SUCCESS")
	c.ask("UNSUBSCRIBE", "consumer_id:1").hears("UNSUBSCRIBE: another is there")
	c.ask("UNSUBSCRIBE", "consumer_id:1 force:true").hears("UNSUBSCRIBE: by force")
	second.hears("UNSUBSCRIBE: the other hears")
}

func (s *session) seeking() {
	consumer := func() *conn { return s.consumer(prefix+"seeks", "s", "Exclusive", "").await("SUCCESS") }
	consumer().ask("SEEK", "consumer_id:1 message_id:{ledgerId:0 entryId:0}").hears("SEEK: by id")
	consumer().ask("SEEK", "consumer_id:1 message_publish_time:1").hears("SEEK: by time")
	consumer().ask("GET_LAST_MESSAGE_ID", "consumer_id:1").hears("GET_LAST_MESSAGE_ID: of an empty topic")
}

func (s *session) startPositions() {
	const topic = prefix + "starts"
	p := s.producer(topic, "").await("PRODUCER_SUCCESS")
	p.sendAged(0, "two hours old", 2*time.Hour).await("SEND_RECEIPT")
	p.sendAged(1, "ten minutes old", 10*time.Minute).await("SEND_RECEIPT")
	p.send(2, "new").await("SEND_RECEIPT")
	for _, v := range []variant{
		{"an hour", fromLatest + "start_message_rollback_duration_sec:3600"},
		{"an hour, without a start", "durable:false start_message_rollback_duration_sec:3600"},
		{"an hour, from the earliest", fromEarliest + "start_message_rollback_duration_sec:3600"},
		{"a day", fromLatest + "start_message_rollback_duration_sec:86400"},
	} {
		s.consumer(topic, v.what, "Exclusive", v.is).await("SUCCESS").flow(10).hears("SUBSCRIBE: rolled back by " + v.what)
	}
	s.producer(topic, `initial_subscription_name:"first"`).await("PRODUCER_SUCCESS")
	s.consumer(topic, "first", "Exclusive", "").await("SUCCESS").flow(10).hears("SUBSCRIBE: a producer's first subscription")
}

func (s *session) consumerEpochs() {
	const topic = prefix + "epochs"
	s.producer(topic, "").await("PRODUCER_SUCCESS").send(0, "hello").await("SEND_RECEIPT")
	for _, subType := range []string{"Exclusive", "Shared"} {
		c := s.consumer(topic, subType, subType, "initialPosition:Earliest consumer_epoch:3").await("SUCCESS")
		c.flow(10).hears("consumer_epoch, " + subType + ": of SUBSCRIBE")
		for _, v := range []variant{{"raised by REDELIVER", "consumer_epoch:4"}, {"not lowered by REDELIVER", "consumer_epoch:1"}} {
			c.tell("REDELIVER_UNACKNOWLEDGED_MESSAGES", "consumer_id:1 "+v.is).hears("consumer_epoch, " + subType + ": " + v.what)
		}
	}
	s.consumer(topic, "zero", "Exclusive", "initialPosition:Earliest consumer_epoch:0").await("SUCCESS").flow(10).hears(
		"consumer_epoch: zero")
}
