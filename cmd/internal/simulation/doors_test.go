//go:build synctests

package simulation

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/acl"
	"geminga/rpc/pulsarpb"
)

// door is a way to read or write the messages of a topic with one partition.
type door struct {
	name            string
	operation       acl.Operation
	open            func(app *application, topic naming.TopicName) session
	admits, refuses path
}

// session connects at its first use, and stays connected.
type session struct {
	// use writes a value, or reads until it has got it.
	use   func(ctx context.Context, value string) error
	close func()
}

func newDoor(name string, operation acl.Operation, open func(*application, naming.TopicName) session) *door {
	return &door{name, operation, open, newPath("access: admitted at " + name), newPath("access: refused at " + name)}
}

// browser is for administrators, so what it reads does not count as dispatched.
var browser = newDoor("the REST route for messages", acl.Read, openBrowser)

var doors = []*door{
	newDoor("Kafka's Produce", acl.Write, openKafkaProducer),
	newDoor("Kafka's Fetch", acl.Read, func(app *application, topic naming.TopicName) session { return openKafkaConsumer(app, topic) }),
	newDoor("a nearby broker", acl.Read, func(app *application, topic naming.TopicName) session {
		return openKafkaConsumer(app, topic, kgo.Rack(app.zone.name))
	}),
	newDoor("Pulsar's producer", acl.Write, openPulsarProducer),
	newDoor("Pulsar's reader", acl.Read, openPulsarReader),
	newDoor("the REST producer", acl.Write, openRESTProducer),
	browser,
	newDoor("a WebSocket producer", acl.Write, openSocketProducer),
	newDoor("a WebSocket reader", acl.Read, openSocketReader),
}

var errForbidden = errors.New("403 Forbidden")

func isRefusal(err error) bool {
	status := adminclient.StatusOf(err)
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		errors.Is(err, errForbidden) || client.HasCode(err, pulsarpb.ServerError_AuthorizationError) ||
		status == http.StatusForbidden || status == http.StatusUnauthorized
}

func openKafkaProducer(app *application, topic naming.TopicName) session {
	c := app.kafka(kgo.DefaultProduceTopic(kafkaName(topic)))
	return session{close: c.Close, use: func(ctx context.Context, value string) error {
		result := make(chan error, 1)
		c.Produce(ctx, kgo.StringRecord(value), func(_ *kgo.Record, err error) { result <- err })
		select {
		case err := <-result:
			return err
		case <-ctx.Done(): // an idempotent producer does not give up a batch that it has sent
			return ctx.Err()
		}
	}}
}

func openKafkaConsumer(app *application, topic naming.TopicName, options ...kgo.Opt) session {
	c := app.kafka(append(options, kgo.ConsumeTopics(kafkaName(topic)))...)
	return session{close: c.Close, use: func(ctx context.Context, value string) error {
		for {
			fetches := c.PollFetches(ctx)
			for r := range fetches.RecordsAll() {
				if string(r.Value) == value {
					return nil
				}
			}
			if err := fetches.Err(); err != nil {
				return err
			}
		}
	}}
}

func openPulsarProducer(app *application, topic naming.TopicName) session {
	c := app.pulsar()
	var producer *client.Producer
	return session{close: c.Close, use: func(ctx context.Context, value string) (err error) {
		if producer == nil {
			producer, err = c.NewProducer(ctx, client.ProducerOptions{Topic: topic.String(), NoCreate: true})
		}
		if err == nil {
			_, err = producer.Send(ctx, &client.Outgoing{Payload: []byte(value)})
		}
		return err
	}}
}

func openPulsarReader(app *application, topic naming.TopicName) session {
	c := app.pulsar()
	var reader *client.Consumer
	return session{close: c.Close, use: func(ctx context.Context, value string) (err error) {
		if reader == nil {
			reader, err = c.NewReader(ctx, client.ReaderOptions{Topics: []string{topic.String()}, Start: client.Earliest(), NoCreate: true})
		}
		for m := new(client.Message); err == nil && string(m.Payload) != value; {
			m, err = reader.Receive(ctx)
		}
		return err
	}}
}

func topicInPath(topic naming.TopicName) string {
	return fmt.Sprint("persistent/", topic.NamespaceName(), "/", topic.Local)
}

func openRESTProducer(app *application, topic naming.TopicName) session {
	c := app.rest(pick(app.actor, app.brokers()...), app.role)
	return session{close: c.Close, use: func(ctx context.Context, value string) error {
		var answer struct{ MessagePublishResults []struct{ ErrorCode int } }
		body := map[string]any{"payloadFormat": "text", "messages": []any{map[string]string{"payload": value}}}
		err := c.Do(ctx, http.MethodPost, "/topics/"+topicInPath(topic), body, &answer)
		if results := answer.MessagePublishResults; err == nil && (len(results) != 1 || results[0].ErrorCode != 0) {
			return fmt.Errorf("the results are %+v", results)
		}
		return err
	}}
}

func openBrowser(app *application, topic naming.TopicName) session {
	c := app.rest(pick(app.actor, app.brokers()...), app.role)
	return session{close: c.Close, use: func(ctx context.Context, value string) error {
		var page string
		err := c.Do(ctx, http.MethodGet, "/admin/geminga/v1/messages/"+topicInPath(topic)+"?from=latest&limit=20", nil, &page)
		if err == nil && !strings.Contains(page, value) {
			return fmt.Errorf("the page lacks %s: %.200s", value, page)
		}
		return err
	}}
}

// openSocket calls exchange with a WebSocket to any broker.
func openSocket(app *application, path string, exchange func(context.Context, *websocket.Conn, string) error) session {
	url := pick(app.actor, app.brokers()...).webURL() + path
	var socket *websocket.Conn
	use := func(ctx context.Context, value string) (err error) {
		var response *http.Response
		if socket == nil {
			socket, response, err = websocket.Dial(ctx, url, &websocket.DialOptions{
				HTTPClient: &http.Client{Transport: transportOf(app.Process)},
				HTTPHeader: http.Header{"Authorization": {"Bearer " + app.token(app.role)}},
			})
		}
		switch {
		case err == nil:
			return exchange(ctx, socket, base64.StdEncoding.EncodeToString([]byte(value)))
		case response != nil && response.StatusCode == http.StatusForbidden:
			return errForbidden
		}
		return err
	}
	return session{use: use, close: func() {
		if socket != nil {
			_ = socket.CloseNow() // its process has been killed
		}
	}}
}

func openSocketProducer(app *application, topic naming.TopicName) session {
	return openSocket(app, "/ws/v2/producer/"+topicInPath(topic), func(ctx context.Context, socket *websocket.Conn, payload string) error {
		var answer struct{ Result string }
		err := errors.Join(wsjson.Write(ctx, socket, map[string]string{"payload": payload}), wsjson.Read(ctx, socket, &answer))
		if err == nil && answer.Result != "ok" {
			return errors.New(answer.Result)
		}
		return err
	})
}

func openSocketReader(app *application, topic naming.TopicName) session {
	path := "/ws/v2/reader/" + topicInPath(topic.WithPartition(0)) + "?messageId=earliest"
	return openSocket(app, path, func(ctx context.Context, socket *websocket.Conn, payload string) (err error) {
		for m := (struct{ Payload string }{}); err == nil && m.Payload != payload; {
			err = wsjson.Read(ctx, socket, &m)
		}
		return err
	})
}
