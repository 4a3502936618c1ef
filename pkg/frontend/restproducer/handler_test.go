package restproducer

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/gatewaytest"
)

type stage struct {
	*gatewaytest.Stage
	handler *Handler
}

// onStage has the topics a and b.
func onStage(t *testing.T, f func(*stage)) {
	gatewaytest.Run(t, func(base *gatewaytest.Stage) {
		h, err := New(base.Gateway, nil)
		base.OK(err)
		for _, topic := range []string{"a", "b"} {
			base.OK(base.Broker.Topics.Admin.CreateTopic(base.Ctx, base.Topic(topic)))
		}
		f(&stage{base, h})
	})
}

func (g *stage) ask(r *http.Request, want int) (a answer) {
	g.Helper()
	w := httptest.NewRecorder()
	g.handler.ServeHTTP(w, r)
	if w.Code != want {
		g.Errorf("%s: %d instead of %d: %.300s", r.URL, w.Code, want, w.Body)
	}
	g.OK(json.Unmarshal(w.Body.Bytes(), &a))
	return a
}

func requestOf(role, topic, body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, Prefix+"persistent/public/default/"+topic, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+role)
	return r
}

func (g *stage) post(topic, body string, want int) answer {
	g.Helper()
	return g.ask(requestOf("root", topic, body), want)
}

// holds compares key=payload@schemaVersion of each message.
func (g *stage) holds(topic, want string) {
	g.Helper()
	var got []string
	for _, m := range g.Stored(topic) {
		got = append(got, fmt.Sprintf("%s=%s@%d", m.Key, m.Payload, m.SchemaVersion))
	}
	if strings.Join(got, " ") != want {
		g.Errorf("%s holds %.200q, not %q", topic, got, want)
	}
}

const (
	one  = `{"payloadFormat":"text","messages":[{"payload":"1"}]}`
	avro = `"{\"type\":\"AVRO\",\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[{\\\"name\\\":\\\"n\\\",\\\"type\\\":\\\"int\\\"}]}\"}"`
)

func TestFormatsOfPayloads(t *testing.T) {
	onStage(t, func(g *stage) {
		g.post("a", "\uFEFF"+one, 200)
		g.post("a", `{"payloadFormat":"base64","messages":[{"payload":"/w=="},{"key":"gone"}]}`, 200)
		if a := g.post("a", `{"payloadFormat":"latestSchema","messages":[{"payload":"{\"n\":1}"}]}`, 200); a.SchemaVersion != -1 {
			t.Error(a)
		}
		g.holds("a", "=1@-1 =\xff@-1 gone=@-1 ={\"n\":1}@-1")
		if _, _, err := g.Gateway.Client.Schema(g.Ctx, "a", client.LatestSchema); err == nil || !g.Stored("a")[2].NullValue {
			t.Error("a schema was registered, or the tombstone is none")
		}

		g.post("b", `{"valueSchema":`+avro+`,"messages":[{"payload":"{\"n\":1}"}]}`, 200)
		g.post("b", `{"payloadFormat":"latestSchema","messages":[{"payload":"{\"n\":2}"}]}`, 200)
		g.post("b", `{"schemaVersion":0,"messages":[{"payload":"{\"n\":3}"}]}`, 200)
		g.post("b", `{"payloadFormat":"latestSchema","messages":[{"payload":"{\"n\":4}"},{"payload":"{\"n\":\"x\"}"}]}`, 400)
		g.post("b", `{"schemaVersion":7,"messages":[{"payload":"{}"}]}`, 404)
		g.post("b", one, 200)
		g.holds("b", "=\x02@0 =\x04@0 =\x06@0 =1@-1")
	})
}

func TestAPairByTheTopicsSchema(t *testing.T) {
	onStage(t, func(g *stage) {
		g.post("a", `{"keySchema":"{\"type\":\"INT8\"}","messages":[{"key":"1","payload":"a"}]}`, 200)
		g.post("a", `{"payloadFormat":"latestSchema","messages":[{"key":"1","payload":"b"},{"payload":"{\"key\":1,\"value\":\"c\"}"}]}`,
			200)
		g.holds("a", "AQ===a@0 AQ===b@0 AQ===c@0")
	})
}

func TestRefusalsStoreNothing(t *testing.T) {
	onStage(t, func(g *stage) {
		for body, status := range map[string]int{
			``: 400, `{}`: 400, `{"messages":{}}`: 400, `{"messages":[null]}`: 400, `{"messages":[{"payload":{}}]}`: 400,
			`{"messages":[{"payload":"","eventTime":"noon"}]}`: 400, `{"messages":[{"payload":"","deliverAt":1e30}]}`: 400,
			`{"producerName":"pulsar.repl.west-->east","messages":[{"payload":""}]}`: 400,
			`{"messages":[{"payload":"","sequenceId":-1}]}`:                          400,
			`{"payloadFormat":"hex","messages":[{"payload":""}]}`:                    400,
			`{"payloadFormat":"base64","messages":[{"payload":"!"}]}`:                400,
			`{"payloadFormat":"text","schemaVersion":0,"messages":[{"payload":""}]}`: 400,
			`{"valueSchema":"{\"type\":\"X\"}","messages":[{"payload":""}]}`:         400,
			`{"messages":[` + strings.Repeat(`{"payload":""},`,
				maxMessages) + `{"payload":""}]}`: 400,
			strings.Repeat(" ",
				maxBody+1): 413,
			`{"payloadFormat":"text","messages":[{"payload":"` + strings.Repeat("x",
				gatewaytest.MaxMessageSize+1) + `"},{"payload":""}]}`: 413,
		} {
			g.post("a", body, status)
		}
		for topic, status := range map[string]int{"none": 404, "a/partitions/0": 404, "a/partitions/x": 400, "a/b": 404} {
			g.post(topic, one, status)
		}
		g.Grant("app", "a", "consume")
		g.Grant("app", "b", "produce")
		g.ask(requestOf("app", "b", one), 200)
		g.ask(requestOf("app", "a", one), 403)
		g.ask(requestOf("forged", "a", one), 401)
		r := requestOf("", "a", one)
		r.SetBasicAuth("root", "secret")
		r.Header.Set("Origin", "https://other.example")
		g.ask(r, 403)
		r = requestOf("root", "a", one)
		r.Method = http.MethodGet
		g.ask(r, 405)
		g.holds("a", "")
		g.OK(g.Broker.Topics.Admin.DeleteTopic(g.Ctx, g.Topic("b"), false)) // no producer is left on it
	})
}

func TestNoMessageIsStoredAfterARefusedOne(t *testing.T) {
	onStage(t, func(g *stage) {
		a := g.post("a", `{"payloadFormat":"text","messages":[{"payload":"1"},{"payload":"`+strings.Repeat("x",
			gatewaytest.MaxMessageSize+1)+`"},{"payload":"3"}]}`, 200)
		if r := a.Results; r[0].ErrorCode != 0 || r[1].ErrorCode != publishFailed || r[2].ErrorCode != publishFailed {
			t.Error(r)
		}
		g.holds("a", "=1@-1")
	})
}

func TestDeduplicationDropsOnlyWhatIsRepeated(t *testing.T) {
	onStage(t, func(g *stage) {
		g.EditNamespace(func(p *policy.Policies) { p.Deduplication = new(true) })
		g.OK(g.Broker.Topics.Admin.Unload(g.Ctx, g.Topic("a")))
		for range 2 {
			g.post("a", one, 200)
			g.post("a", `{"payloadFormat":"text","messages":[{"payload":"2","sequenceId":0}]}`, 200)
			g.post("a", `{"payloadFormat":"text","producerName":"p","messages":[{"payload":"3","sequenceId":5}]}`, 200)
		}
		g.holds("a", "=1@-1 =2@-1 =3@-1 =1@-1 =2@-1")
		if all := g.Stored("a"); all[0].Producer != all[3].Producer {
			t.Error("each request leaves a name in the state of deduplication")
		}
		var requests sync.WaitGroup
		for range 10 {
			requests.Go(func() { g.post("b", one, 200) })
			requests.Go(func() { g.post("b", `{"payloadFormat":"text","producerName":"p","messages":[{"payload":"1"}]}`, 200) })
		}
		requests.Wait()
		if n := len(g.Stored("b")); n != 20 {
			t.Errorf("%d of 20", n)
		}
	})
}
