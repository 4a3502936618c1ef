package frames

var topicNames = []variant{
	{"plain", prefix + "plain"},
	{"partitioned", prefix + "parts"},
	{"a partition", prefix + "parts-partition-1"},
	{"one past the end", prefix + "parts-partition-7"},
	{"no namespace", "persistent://public/nowhere/t"},
	{"no tenant", "persistent://nobody/x/t"},
	{"no topic name", prefix},
	{"bad domain", "queue://public/frames/t"},
	{"short name", "just-a-name"},
	{"non-persistent", "non-persistent://public/frames/light"},
}

func (s *session) lookups() {
	for _, v := range topicNames {
		s.connect().ask("PARTITIONED_METADATA", "topic:%q", v.is).hears("PARTITIONED_METADATA: " + v.what)
	}
	for _, v := range topicNames {
		s.connect().ask("LOOKUP", "topic:%q", v.is).hears("LOOKUP: " + v.what)
	}
	s.connect().ask("LOOKUP", "topic:%q", prefix+"new-by-lookup").hears("LOOKUP: not there yet")
	s.connect().ask("LOOKUP", `topic:%q advertised_listener_name:"nowhere"`,
		prefix+"plain").hears("LOOKUP: a listener that nobody has")
	s.connect().ask("PARTITIONED_METADATA", `topic:"persistent://pulsar/system/transaction_coordinator_assign"`).
		hears("PARTITIONED_METADATA: the transaction coordinator's topic")
	s.connect().ask("PARTITIONED_METADATA", "topic:%q metadata_auto_creation_enabled:false", prefix+"nothing").
		hears("PARTITIONED_METADATA: not there, without creating it")
}

func (s *session) partitionNames() {
	for _, v := range []variant{
		{"a partition at the count", "parts-partition-3"},
		{"a partition of no topic", "nothing-partition-0"},
		{"a partition of a plain topic", "plain-partition-0"},
		{"a partition's dead letter topic", "parts-partition-7-s-DLQ"},
	} {
		s.producer(prefix+v.is, "").hears("PRODUCER: " + v.what)
		s.consumer(prefix+v.is, "s", "Exclusive", "").hears("SUBSCRIBE: " + v.what)
	}
}

func (s *session) topicEnds() {
	end := func(topic, what, method, suffix string) *conn {
		p := s.producer(prefix+topic, "").await("PRODUCER_SUCCESS")
		c := s.consumer(prefix+topic, "s", "Exclusive", "").await("SUCCESS").flow(10)
		s.admin(method, topicsPath+topic+suffix, "")
		p.hears("a topic is " + what + ": its producer hears")
		c.hears("a topic is " + what + ": its consumer hears")
		return p
	}
	end("ended", "terminated", "POST", "/terminate").send(0, "hello").hears("SEND: to a terminated topic")
	s.producer(prefix+"ended", "").hears("PRODUCER: of a terminated topic")
	s.admin("PUT", topicsPath+"ended/unload", "")
	s.producer(prefix+"ended", "").hears("PRODUCER: of a terminated topic that was unloaded")
	end("moved", "unloaded", "PUT", "/unload")
	end("gone", "deleted by force", "DELETE", "?force=true")
}
