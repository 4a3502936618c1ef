package websocket

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"geminga/pkg/frontend/gateway"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// deadLetterRetry is how long a message waits that its dead letter topic has not taken.
const deadLetterRetry = 10 * time.Second

// deadLetters moves messages that have been delivered too often. Only the socket's writer uses it. It acts when a message
// comes once more, and not at its last failure, so no payload is kept for it.
type deadLetters struct {
	consumer  *consumer
	most      int               // redeliveries
	topic     *naming.TopicName // nil: one for each topic
	metadata  map[string]string
	producers map[naming.TopicName]*client.Producer
}

// parseDeadLetters returns nil also for the types of subscription whose brokers count no redeliveries.
func parseDeadLetters(c *consumer, q *query, o *client.ConsumerOptions) *deadLetters {
	d := &deadLetters{
		consumer: c, most: q.count("maxRedeliverCount", 0), metadata: o.Metadata, producers: map[naming.TopicName]*client.Producer{},
	}
	if q.values.Has("deadLetterTopic") {
		name, err := naming.ParseTopicName(q.text("deadLetterTopic"))
		d.topic = &name
		if err != nil {
			q.fault("deadLetterTopic", err.Error())
		}
	}
	if d.most == 0 && (d.topic != nil || q.values.Has("maxRedeliverCount")) {
		q.fault("maxRedeliverCount", "dead letters need a number above 0")
	}
	if d.most == 0 || o.Type != pulsarpb.CommandSubscribe_Shared && o.Type != pulsarpb.CommandSubscribe_Key_Shared {
		return nil
	}
	if d.topic == nil && strings.Contains(c.subscription, "/") { // it would make the name that of a topic in another namespace
		q.fault("deadLetterTopic", "a subscription with a slash in its name needs one")
	}
	return d
}

func (d *deadLetters) topicFor(source naming.TopicName) naming.TopicName {
	if d.topic != nil {
		return *d.topic
	}
	return source.WithLocal(source.Partitioned().Local + "-" + d.consumer.subscription + "-DLQ")
}

// takes leaves encrypted entries out, which are useless without their metadata.
func (d *deadLetters) takes(m *client.Message) bool {
	return d != nil && m.Redeliveries > d.most && m.Encryption == nil
}

// move acknowledges a message only when its copy is stored.
func (d *deadLetters) move(m *client.Message) {
	c := d.consumer
	if err := d.send(m); err != nil {
		if c.socket.life.Err() == nil {
			c.socket.server.gateway.Logger.Warn("a dead letter of a WebSocket consumer is not stored, and will be tried again",
				"topic", m.ID.Topic, "subscription", c.subscription, "error", err)
		}
		c.window.postpone(m.ID, deadLetterRetry)
		return
	}
	c.window.remove(m.ID)
	c.consumer.Ack(m.ID)
	c.socket.server.metrics.count(deadLettered)
}

func (d *deadLetters) send(m *client.Message) error {
	k := d.consumer.socket
	source, err := naming.ParseTopicName(m.ID.Topic)
	if err != nil {
		return err
	}
	topic := d.topicFor(source)
	p := d.producers[topic]
	if p == nil {
		o := client.ProducerOptions{
			Topic: topic.String(), Lazy: true, Metadata: d.metadata, ConnectionGroup: gateway.ProducerGroup(topic),
		}
		if p, err = k.server.gateway.Client.NewProducer(k.life, o); err != nil {
			return err
		}
		d.producers[topic] = p
	}
	id := m.ID.String()
	properties := map[string]string{
		"REAL_TOPIC": m.ID.Topic, "REAL_SUBSCRIPTION": d.consumer.subscription, "ORIGIN_MESSAGE_ID": id, "ORIGIN_MESSAGE_IDY_TIME": id,
	}
	maps.Copy(properties, m.Properties) // those of an earlier move stay
	_, err = p.Send(k.life, &client.Outgoing{
		Payload: m.Payload, NullValue: m.NullValue, Key: m.Key, HasKey: m.HasKey, KeyBase64: m.KeyBase64, OrderingKey: m.OrderingKey,
		Properties: properties, EventTime: m.EventTime,
	})
	if p.Err() != nil {
		delete(d.producers, topic)
		err = errors.Join(err, p.Close(k.server.life))
	}
	return err
}

func (d *deadLetters) close(ctx context.Context) {
	if d == nil {
		return
	}
	for _, p := range d.producers {
		_ = p.Close(ctx)
	}
}
