package websocket

import (
	"encoding/base64"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

type script = map[string]func(*session)

func cases() script {
	all := producerCases()
	for _, more := range []script{consumerCases(), redeliveryCases(), readerCases(), restCases()} {
		maps.Copy(all, more)
	}
	return all
}

// answersOfProducer sends frames one by one.
func answersOfProducer(query string, frames ...string) func(*session) {
	return func(s *session) {
		p := s.open("v2/producer/T/a" + query)
		for _, frame := range frames {
			p.say("%s", frame)
			p.hear(1)
		}
	}
}

func tries(paths ...string) func(*session) {
	return func(s *session) {
		for _, path := range paths {
			s.try(path)
		}
	}
}

func producerCases() script {
	const good = `{"payload":"YQ==","context":"c"}`
	return script{
		"producer: receipts": answersOfProducer("", good, `{"payload":""}`,
			`{"payload":"YQ","context":7,"sequenceId":5,"disableReplication":true}`),
		"producer: bad frames":     answersOfProducer("", `{`, `[]`, `{"context":"c"}`, `{"payload":"!","context":"c"}`, good),
		"producer: a bad time":     answersOfProducer("", `{"payload":"YQ==","eventTime":"noon","context":"c"}`, good),
		"producer: unknown fields": answersOfProducer("", `{"payload":"YQ==","colour":"red"}`),
		"producer: bad parameters": tries("v2/producer/T/a?hashingScheme=x", "v2/producer/T/a?sendTimeoutMillis=x",
			"v2/producer/T/a?compressionType=x",
			"v2/producer/T/a?messageRoutingMode=x"),
		"producer: a name in use":     tries("v2/producer/T/a?producerName=p", "v2/producer/T/a?producerName=p"),
		"producer: no such namespace": tries("v2/producer/persistent/public/nowhere/a"),
		"producer: a terminated topic": func(s *session) {
			s.fill("a", "1")
			s.admin("POST", "T/a/terminate", "")
			s.try("v2/producer/T/a")
		},
		"producer: too large a frame": answersOfProducer("", `{"payload":"`+strings.Repeat("A", 1<<20)+`"}`),
		"producer: all fields": func(s *session) {
			k := s.open("v2/consumer/T/a/s")
			answersOfProducer("?producerName=p&initialSequenceId=7&sendTimeoutMillis=9000&maxPendingMessages=10",
				`{"payload":"YQ==","key":"k","properties":{"a":"<b>","n":1},"eventTime":"2018-11-26T14:22:59.840+01:00"}`,
				`{"payload":""}`)(s)
			k.hear(2)
		},
		"producer: compression": func(s *session) {
			k := s.open("v2/consumer/T/a/s")
			for _, kind := range []string{"LZ4", "ZLIB", "ZSTD", "SNAPPY"} {
				s.fill("a?compressionType="+kind, strings.Repeat("a", 60))
				k.hear(1)
			}
		},
		"producer: batches": func(s *session) {
			p := s.open("v2/producer/T/a?batchingEnabled=true&batchingMaxMessages=2&batchingMaxPublishDelay=60000")
			p.say(good)
			p.say(good)
			p.hear(2)
		},
		"producer: partitions by key": func(s *session) {
			s.admin("PUT", "T/a/partitions", "5")
			keys := []string{`{"payload":"","key":"a"}`, `{"payload":"","key":"order-17"}`, `{"payload":"","key":"Grüße 😀"}`}
			answersOfProducer("", keys...)(s)
			answersOfProducer("?hashingScheme=Murmur3_32Hash&messageRoutingMode=RoundRobinPartition", keys...)(s)
		},
		"producer: delayed delivery": func(s *session) {
			k := s.open("v2/consumer/T/a/s?subscriptionType=Shared")
			answersOfProducer("", `{"payload":"MQ==","deliverAfterMs":3000}`, `{"payload":"Mg==","deliverAt":4102444800000}`,
				`{"payload":"Mw=="}`)(s)
			k.hear(2)
		},
	}
}

func consumerCases() script {
	return script{
		"consumer: acknowledging": func(s *session) {
			s.fill("a", "1", "2", "3")
			k := s.open("v2/consumer/T/a/s?subscriptionInitialPosition=Earliest&consumerName=clerk&priorityLevel=0")
			ids := k.hear(3)
			k.ack(ids[0])
			k.say(`{"type":"whatever","messageId":%q}`, ids[2])
			s.awaitStats("a", `(?s)"msgBacklog": ?1\b.*"clerk"`)
			k.close()
			s.awaitStats("a", `"consumers": ?\[ ?\]`)
			s.open("v2/consumer/T/a/s").hear(1)
		},
		"consumer: acknowledging batches": func(s *session) {
			k := s.open("v2/consumer/T/a/s?subscriptionType=Shared")
			s.fill("a?batchingEnabled=true&batchingMaxMessages=3&batchingMaxPublishDelay=60000", "1", "2", "3")
			k.ack(k.hear(3)...)
			s.awaitStats("a", `"msgBacklog": ?0\b`)
		},
		"consumer: the window": func(s *session) {
			k := s.open("v2/consumer/T/a/s?receiverQueueSize=2")
			s.fill("a", "1", "2", "3", "4")
			ids := k.hear(2)
			k.silence()
			k.ack(ids[1])
			k.hear(1)
			k.silence()
		},
		"consumer: pull mode": func(s *session) {
			k := s.open("v2/consumer/T/a/s?pullMode=true")
			s.fill("a", "1", "2", "3")
			k.silence()
			k.say(`{"type":"permit","permitMessages":2}`)
			k.ack(k.hear(2)...)
			k.silence()
		},
		"consumer: busy": tries("v2/consumer/T/a/s", "v2/consumer/T/a/s", "v2/consumer/T/a/f?subscriptionType=Failover",
			"v2/consumer/T/a/k?subscriptionType=Key_Shared"),
		"consumer: bad parameters": tries("v2/consumer/T/a/s?subscriptionType=x", "v2/consumer/T/a/s?subscriptionMode=x",
			"v2/consumer/T/a/s?receiverQueueSize=x"),
		"consumer: bad JSON": func(s *session) {
			k := s.open("v2/consumer/T/a/s")
			k.say("{")
			k.hear(1)
		},
		"consumer: unsubscribing": func(s *session) {
			s.open("v2/consumer/T/a/s").say(`{"type":"unsubscribe"}`)
			s.awaitStats("a", `"subscriptions": ?\{ ?\}`)
		},
		"consumer: not durable": func(s *session) {
			k := s.open("v2/consumer/T/a/s?subscriptionMode=NonDurable")
			s.fill("a", "1")
			k.hear(1)
			k.close()
			s.awaitStats("a", `"subscriptions": ?\{ ?\}`)
		},
		"consumer: the end of a topic": func(s *session) {
			k := s.open("v2/consumer/T/a/s")
			s.fill("a", "1")
			k.ack(k.hear(1)...)
			s.awaitStats("a", `"msgBacklog": ?0\b`)
			k.askForTheEnd()
		},
		"consumer: not persistent": func(s *session) {
			s.topic = "non-" + s.topic
			k := s.open("v2/consumer/T/a/s?receiverQueueSize=10")
			k.silence()
			s.fill("a", "1", "2")
			k.hear(2)
		},
		"consumer: several topics": func(s *session) {
			s.fill("a", "1")
			s.fill("b", "2")
			s.fill("c", "3")
			for i, query := range []string{"topics=T:a,T:b", "topicsPattern=T:%5Bbc%5D"} {
				from := len(s.heard)
				k := s.open("v3/consumer/s" + strconv.Itoa(i) + "?subscriptionInitialPosition=Earliest&" + query)
				k.ack(k.hear(2)...)
				slices.Sort(s.heard[from:])
			}
			s.awaitStats("b", `(?s)"msgBacklog": ?0\b.*"msgBacklog": ?0\b`)
		},
		"consumer: no topics": tries("v3/consumer/s"),
	}
}

func (k *socket) askForTheEnd() {
	k.say(`{"type":"isEndOfTopic"}`)
	k.hear(1)
	k.s.admin("POST", "T/a/terminate", "")
	k.silence()
	before := len(k.s.heard)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		k.s.heard = k.s.heard[:before]
		k.say(`{"type":"isEndOfTopic"}`)
		k.hear(1)
		if strings.Contains(k.s.heard[before], "true") {
			return
		}
	}
}

func redeliveryCases() script {
	return script{
		"consumer: a negative acknowledgement": func(s *session) {
			k := s.open("v2/consumer/T/a/s?subscriptionType=Shared&negativeAckRedeliveryDelay=100")
			s.fill("a", "1", "2")
			k.nack(k.hear(2)[1])
			k.hear(1)
			k.silence()
		},
		"consumer: a negative acknowledgement, exclusive": func(s *session) {
			k := s.open("v2/consumer/T/a/s?negativeAckRedeliveryDelay=100")
			s.fill("a", "1", "2")
			k.nack(k.hear(2)[1])
			k.hear(2)
		},
		"consumer: ack timeout": func(s *session) {
			k := s.open("v2/consumer/T/a/s?subscriptionType=Shared&ackTimeoutMillis=1000")
			s.fill("a", "1")
			k.hear(2)
		},
		"consumer: ack timeout with a full window": func(s *session) {
			k := s.open("v2/consumer/T/a/s?subscriptionType=Shared&ackTimeoutMillis=1000&receiverQueueSize=1")
			s.fill("a", "1")
			k.hear(2)
		},
		"consumer: dead letters": func(s *session) {
			for _, to := range [][2]string{{"a", "a-s-DLQ"}, {"b", "dead"}} {
				query := map[string]string{"b": "&deadLetterTopic=T:dead"}[to[0]]
				k := s.open(
					"v2/consumer/T/" + to[0] + "/s?subscriptionType=Shared&negativeAckRedeliveryDelay=100&maxRedeliverCount=1" + query)
				dead := s.open("v2/consumer/T/" + to[1] + "/s")
				s.open("v2/producer/T/" + to[0]).say(`{"payload":"MQ==","key":"k","properties":{"a":"b"},"eventTime":"2020-01-01T00:00:00Z"}`)
				k.nack(k.hear(1)[0])
				k.nack(k.hear(1)[0])
				dead.hear(1)
				s.awaitStats(to[0], `"msgBacklog": ?0\b`)
			}
		},
	}
}

func readerCases() script {
	return script{
		"reader: starts": func(s *session) {
			ids := s.fill("a", "1", "2")
			s.open("v2/reader/T/a?messageId=earliest&readerName=r").hear(2)
			s.open("v2/reader/T/a?messageId=" + url.QueryEscape(ids[0])).hear(1)
			r := s.open("v2/reader/T/a")
			s.fill("a", "3")
			r.hear(1)
		},
		"reader: a start within a batch": func(s *session) {
			ids := s.fill("a?batchingEnabled=true&batchingMaxMessages=3&batchingMaxPublishDelay=60000", "1", "2", "3")
			s.open("v2/reader/T/a?messageId=" + url.QueryEscape(ids[1])).hear(1)
		},
		"reader: the window": func(s *session) {
			s.fill("a", "1", "2", "3", "4")
			r := s.open("v2/reader/T/a?messageId=earliest&receiverQueueSize=2")
			r.hear(2)
			r.silence()
			r.say("{}")
			r.hear(1)
			r.silence()
		},
		"reader: partitions": func(s *session) {
			s.admin("PUT", "T/a/partitions", "2")
			s.fill("a-partition-1", "1")
			s.open("v2/reader/T/a?messageId=earliest").hear(1)
		},
		"reader: a bad start": tries("v2/reader/T/a?messageId=!"),
		"reader: the end of a topic": func(s *session) {
			s.fill("a", "1")
			r := s.open("v2/reader/T/a?messageId=earliest")
			r.ack(r.hear(1)...)
			r.silence()
			r.askForTheEnd()
		},
	}
}

func restCases() script {
	const record = `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`
	schema := func(kind, data string) string {
		return strconv.Quote(`{"name":"","type":"` + kind + `","schema":"` + base64.StdEncoding.EncodeToString([]byte(data)) +
			`","properties":{}}`)
	}
	posts := func(hear int, bodies ...string) func(*session) {
		return func(s *session) {
			s.admin("PUT", "T/a", "")
			for _, body := range bodies {
				s.post("a", body)
			}
			s.open("v2/reader/T/a?messageId=earliest").hear(hear)
			status, _ := s.request("GET", "/admin/v2/schemas/"+strings.TrimPrefix(s.topic, "persistent/")+"a/schema", "")
			s.note("schema: %d", status)
		}
	}
	return script{
		"REST: strings": posts(3,
			`{"producerName":"p","messages":[{"payload":"a","key":"k","properties":{"a":"b"},"eventTime":"1600000000000","sequenceId":1},{"payload":"b"}]}`,
			`{"schemaVersion":0,"messages":[{"payload":"c"}]}`),
		"REST: numbers": posts(1, `{"valueSchema":`+schema("INT32", "")+`,"messages":[{"payload":"258"}]}`),
		"REST: JSON":    posts(1, `{"valueSchema":`+schema("JSON", record)+`,"messages":[{"payload":"{\"n\":1}"}]}`),
		"REST: Avro":    posts(1, `{"valueSchema":`+schema("AVRO", record)+`,"messages":[{"payload":"{\"n\":1}"}]}`),
		"REST: key and value": posts(1,
			`{"keySchema":`+schema("STRING", "")+`,"valueSchema":`+schema("STRING", "")+`,"messages":[{"key":"k","payload":"v"}]}`),
		"REST: a wrong payload": posts(0, `{"valueSchema":`+schema("INT32", "")+`,"messages":[{"payload":"x"}]}`),
		"REST: another schema": posts(1, `{"messages":[{"payload":"a"}]}`,
			`{"valueSchema":`+schema("INT32", "")+`,"messages":[{"payload":"1"}]}`),
		"REST: bad JSON":      posts(0, `{`),
		"REST: no such topic": func(s *session) { s.post("a", `{"messages":[{"payload":"a"}]}`) },
		"REST: a partition": func(s *session) {
			s.admin("PUT", "T/a/partitions", "3")
			s.post("a/partitions/2", `{"messages":[{"payload":"a"}]}`)
		},
		"REST: keys": func(s *session) {
			s.admin("PUT", "T/a/partitions", "3")
			s.post("a", `{"messages":[{"payload":"a","key":"k"},{"payload":"b","key":"k"}]}`)
		},
	}
}
