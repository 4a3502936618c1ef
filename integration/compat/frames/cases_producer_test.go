package frames

import "strings"

const named = `producer_name:"` + chosenName + `" user_provided_producer_name:true`

func (s *session) producers() {
	for _, v := range topicNames {
		s.producer(v.is, "").hears("PRODUCER: " + v.what)
	}
	s.producer(prefix+"new-by-producer", "").hears("PRODUCER: not there yet")
	const topic = prefix + "taken"
	p := s.producer(topic, named)
	p.hears("PRODUCER: a name of its own")
	s.producer(topic, named).hears("PRODUCER: a taken name")
	p.ask("PRODUCER", `topic:%q producer_id:1 producer_name:"other"`, topic).hears("PRODUCER: an id in use")
	s.producer(topic, "producer_access_mode:Exclusive").hears("PRODUCER: exclusive beside another")
	s.producer(topic, "producer_access_mode:WaitForExclusive").hears("PRODUCER: waits to be exclusive")
	s.producer(topic, "producer_access_mode:ExclusiveWithFencing").hears("PRODUCER: exclusive with fencing")
	p.hears("PRODUCER: the one that was fenced hears")
	s.producer(prefix+"new-with-subscription", `initial_subscription_name:"first"`).hears("PRODUCER: with a first subscription")
}

func (s *session) sending() {
	producer := func() *conn { return s.producer(prefix+"ids", "").await("PRODUCER_SUCCESS") }
	p := producer()
	p.send(0, "hello").hears("SEND")
	p.write("SEND", "producer_id:7 sequence_id:1", s.message(1, "hello", 0)).hears("SEND: an unknown producer")
	damaged := s.message(1, "hello", 0)
	damaged[len(damaged)-1]++
	producer().write("SEND", "producer_id:1 sequence_id:1", damaged).hears("SEND: a wrong checksum")
	p = producer()
	p.send(1, strings.Repeat("x", 5<<20+100)).hears("SEND: slightly larger than the largest")
	p.send(2, strings.Repeat("x", 6<<20)).hears("SEND: a megabyte larger than the largest")
}

func (s *session) sequenceIDs() {
	const topic = prefix + "parts-partition-2"
	c := s.consumer(topic, "ids", "Exclusive", "").await("SUCCESS").flow(10)
	p := s.producer(topic, named).await("PRODUCER_SUCCESS")
	p.send(4, "hello").hears("SEND: to a partition")
	c.hears("MESSAGE: of a partition")
	c.ask("GET_LAST_MESSAGE_ID", "consumer_id:1").hears("GET_LAST_MESSAGE_ID: of a partition")
	p.write("SEND", "producer_id:1 sequence_id:5 highest_sequence_id:9", s.message(5, "hello", 0)).hears(
		"SEND: with a highest sequence id")
	p.ask("CLOSE_PRODUCER", "producer_id:1").hears("CLOSE_PRODUCER")
	s.producer(topic, named).hears("PRODUCER: a name that comes back, without deduplication")
}
