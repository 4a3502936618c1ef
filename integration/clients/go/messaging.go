package main

import (
	"context"
	"net/http"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"
)

func messagingChecks() checks {
	return checks{
		"produce-consume/partitioned":             partitioned,
		"http-lookup/partitioned":                 partitioned,
		"batches/one-entry":                       batch,
		"chunks/above-the-frame-limit":            roundTrip(producing{EnableChunking: true, DisableBatching: true}, 6<<20),
		"compression/lz4":                         roundTrip(producing{CompressionType: pulsar.LZ4}, 30_000),
		"compression/zlib":                        roundTrip(producing{CompressionType: pulsar.ZLib}, 30_000),
		"compression/zstd":                        roundTrip(producing{CompressionType: pulsar.ZSTD}, 30_000),
		"compression/snappy":                      roundTrip(producing{CompressionType: pulsar.SNAPPY}, 30_000),
		"encryption/rsa":                          encryption,
		"shared-failover/shared":                  takeOver(pulsar.Shared),
		"shared-failover/failover":                takeOver(pulsar.Failover),
		"key-shared/auto-split":                   keyShared(nil, nil),
		"key-shared/sticky":                       keyShared(sticky(0, 32767), sticky(32768, 65535)),
		"negative-ack/counted":                    negativeAck,
		"grouped-ack/individual":                  groupedAck,
		"dead-letter/after-a-delivery":            deadLetter,
		"retry-letter/comes-back":                 retryLetter,
		"delayed/not-early":                       delayed,
		"reader/to-the-end":                       reader,
		"table-view/latest-of-a-key":              tableView,
		"multi-topic/two-topics":                  multiTopic,
		"pattern/new-topic":                       pattern,
		"seek/id-and-time":                        seek,
		"interceptors/producer":                   interceptors,
		"exclusive-producer/second-is-refused":    exclusive,
		"deduplication/across-producers":          deduplication,
		"partitions-update/producer-and-consumer": partitionsUpdate,
		"terminate/no-new-producer":               terminate,
	}
}

func partitioned(s *session) {
	ok(s.admin.Topics().Create(s.name, 2))
	send(s.producer(producing{DisableBatching: true}), "x", "x")
	m := expect(s.consumer(consuming{}), "x", "x")
	equal(m[0].ID().PartitionIdx()+m[1].ID().PartitionIdx(), 1)
}

func batch(s *session) {
	p := s.producer(producing{BatchingMaxPublishDelay: wait})
	p.SendAsync(context.Background(), &message{Payload: []byte("a")}, func(pulsar.MessageID, *message, error) {})
	send(p, "b")
	equal(expect(s.consumer(consuming{}), "a", "b")[1].ID().BatchIdx(), 1)
}

func roundTrip(o producing, size int) func(*session) {
	return func(s *session) {
		content := strings.Repeat("abcdefg", size/7)
		send(s.producer(o), content)
		expect(s.consumer(consuming{}), content)
	}
}

func encryption(s *session) {
	keys := crypto.NewFileKeyReader("public.pem", "private.pem")
	send(s.producer(producing{Encryption: &pulsar.ProducerEncryptionInfo{KeyReader: keys, Keys: []string{"key"}}}), "secret")
	expect(s.consumer(consuming{Decryption: &pulsar.MessageDecryptionInfo{KeyReader: keys}}), "secret")
	raw := &pulsar.MessageDecryptionInfo{ConsumerCryptoFailureAction: crypto.ConsumerCryptoFailureActionConsume}
	m := receive(s.consumer(consuming{SubscriptionName: "other", Decryption: raw}))
	equal(strings.Contains(string(m.Payload()), "secret"), false)
}

func takeOver(kind pulsar.SubscriptionType) func(*session) {
	return func(s *session) {
		first := s.consumer(consuming{Type: kind, Name: "a"})
		send(s.producer(producing{}), "a", "b")
		expect(first, "a", "b")
		second := s.consumer(consuming{Type: kind, Name: "b"})
		first.Close()
		expect(second, "a", "b")
	}
}

func sticky(hashes ...int) *pulsar.KeySharedPolicy {
	return must(pulsar.NewKeySharedPolicySticky(hashes))
}

func keyShared(policies ...*pulsar.KeySharedPolicy) func(*session) {
	return func(s *session) {
		arrived := make(chan pulsar.ConsumerMessage, 80)
		for _, policy := range policies {
			s.consumer(consuming{Type: pulsar.KeyShared, KeySharedPolicy: policy, MessageChannel: arrived})
		}
		p := s.producer(producing{})
		owners, consumers := map[[2]string]bool{}, map[string]bool{}
		for n := range 80 {
			publish(p, message{Key: strconv.Itoa(n % 40), Payload: []byte("x")})
			m := <-arrived
			owners[[2]string{m.Key(), m.Name()}], consumers[m.Name()] = true, true
		}
		equal(len(owners), 40)
		equal(len(consumers), 2)
	}
}

func negativeAck(s *session) {
	c := s.consumer(consuming{Type: pulsar.Shared})
	send(s.producer(producing{}), "x")
	c.Nack(receive(c))
	equal(expect(c, "x")[0].RedeliveryCount(), 1)
}

func groupedAck(s *session) {
	c := s.consumer(consuming{AckGroupingOptions: &pulsar.AckGroupingOptions{MaxSize: 2, MaxTime: wait}})
	send(s.producer(producing{}), "a", "b", "c", "d")
	m := expect(c, "a", "b", "c", "d")
	ok(c.Ack(m[0]))
	ok(c.Ack(m[2]))
	eventually(func() bool { return must(s.admin.Topics().GetStats(s.name)).Subscriptions["s"].MsgBacklog == 2 })
	c.Close()
	expect(s.consumer(consuming{}), "b", "d")
}

func deadLetter(s *session) {
	c := s.consumer(consuming{Type: pulsar.Shared, DLQ: &pulsar.DLQPolicy{MaxDeliveries: 1, DeadLetterTopic: s.topic + "-dead"}})
	send(s.producer(producing{}), "x")
	c.Nack(receive(c))
	expect(s.consumer(consuming{Topic: s.topic + "-dead"}), "x")
}

func retryLetter(s *session) {
	c := s.consumer(consuming{Type: pulsar.Shared, RetryEnable: true})
	send(s.producer(producing{}), "x")
	c.ReconsumeLater(receive(c), time.Second)
	equal(expect(c, "x")[0].Topic(), s.topic+"-s-RETRY")
}

func delayed(s *session) {
	c, p, start := s.consumer(consuming{Type: pulsar.Shared}), s.producer(producing{}), time.Now()
	publish(p, message{Payload: []byte("x"), DeliverAfter: 5 * time.Second})
	expect(c, "x")
	equal(time.Since(start) > 3*time.Second, true) // Pulsar may be early by a tick and its rounding
}

func reader(s *session) {
	send(s.producer(producing{}), "a", "b", "c")
	r := must(s.client.CreateReader(pulsar.ReaderOptions{Topic: s.topic, StartMessageID: pulsar.EarliestMessageID()}))
	var read []byte
	for r.HasNext() {
		read = append(read, must(r.Next(context.Background())).Payload()...)
	}
	equal(string(read), "abc")
}

func tableView(s *session) {
	schema := pulsar.NewInt64Schema(nil)
	p := s.producer(producing{Schema: schema})
	publish(p, message{Key: "k", Value: int64(1)})
	publish(p, message{Key: "k", Value: int64(2)})
	view := must(s.client.CreateTableView(pulsar.TableViewOptions{
		Topic: s.topic, Schema: schema, SchemaValueType: reflect.TypeFor[int64](),
	}))
	defer view.Close()
	equal[any](view.Get("k"), int64(2))
	publish(p, message{Key: "k", Value: int64(3)})
	eventually(func() bool { return view.Get("k") == int64(3) })
}

func multiTopic(s *session) {
	topics := []string{s.topic + "-a", s.topic + "-b"}
	c := s.consumer(consuming{Topics: topics})
	for _, topic := range topics {
		send(s.producer(producing{Topic: topic}), "x")
		equal(receive(c).Topic(), topic)
	}
}

func pattern(s *session) {
	send(s.producer(producing{Topic: s.topic + "-out"}), "out")
	send(s.producer(producing{Topic: s.topic + "-in-1"}), "old")
	c := s.consumer(consuming{TopicsPattern: s.topic + "-in-.*"})
	expect(c, "old")
	send(s.producer(producing{Topic: s.topic + "-in-2"}), "new")
	expect(c, "new")
}

func seek(s *session) {
	c, p := s.consumer(consuming{StartMessageIDInclusive: true}), s.producer(producing{})
	for _, content := range []string{"a", "b", "c"} {
		send(p, content)
		time.Sleep(10 * time.Millisecond) // each gets a publish time of its own
	}
	m := expect(c, "a", "b", "c")
	ok(c.Seek(m[1].ID()))
	expect(c, "b", "c")
	ok(c.SeekByTime(m[2].PublishTime()))
	expect(c, "c")
}

type stamp chan pulsar.MessageID

func (stamp) BeforeSend(_ pulsar.Producer, m *message) { m.Key = "stamped" }

func (s stamp) OnSendAcknowledgement(_ pulsar.Producer, _ *message, id pulsar.MessageID) { s <- id }

func interceptors(s *session) {
	receipts := make(stamp, 1)
	send(s.producer(producing{Interceptors: pulsar.ProducerInterceptors{receipts}}), "x")
	m := receive(s.consumer(consuming{}))
	equal(m.Key(), "stamped")
	equal(m.ID().String(), (<-receipts).String())
}

func exclusive(s *session) {
	o := producing{ProducerAccessMode: pulsar.ProducerAccessModeExclusive}
	first := s.producer(o)
	s.refusesProducer(o, "ProducerFenced")
	first.Close()
	send(s.producer(o), "x")
}

func deduplication(s *session) {
	for i, sequence := range []int64{5, 5, 6} {
		p := s.producer(producing{Name: "p", DisableBatching: true})
		publish(p, message{Payload: []byte(strconv.Itoa(i)), SequenceID: &sequence})
		p.Close()
	}
	expect(s.consumer(consuming{}), "0", "2")
}

func partitionsUpdate(s *session) {
	ok(s.admin.Topics().Create(s.name, 1))
	c, p := s.consumer(consuming{}), s.producer(producing{DisableBatching: true, PartitionsAutoDiscoveryInterval: time.Second})
	ok(s.admin.Topics().Update(s.name, 2))
	eventually(func() bool {
		send(p, "x")
		return receive(c).Topic() == s.topic+"-partition-1"
	})
}

func terminate(s *session) {
	send(s.producer(producing{}), "last")
	must(s.admin.Topics().Terminate(s.name))
	s.refusesProducer(producing{}, "TopicTerminated")
	expect(s.consumer(consuming{}), "last")
}

func reconnect(s *session) {
	c, p := s.consumer(consuming{}), s.producer(producing{SendTimeout: -1})
	send(p, "before")
	expect(c, "before")
	response := must(http.Post(os.Getenv("KILL_URL")+"?topic="+s.topic, "", nil))
	ok(response.Body.Close())
	equal(response.StatusCode/100, 2)
	send(p, "after")
	expect(c, "before", "after")
}
