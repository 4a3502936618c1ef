package restproducer

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/frontend/gateway"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/health"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/authz"
)

// Prefix begins every path of the REST producer.
const Prefix = "/topics/"

const (
	requestTimeout = 30 * time.Second
	// busyFor is how long a request waits for another with the same producerName.
	busyFor = 10 * time.Second
	// publishFailed is Pulsar's errorCode of a message that may not be stored.
	publishFailed = 2
)

// Handler serves the paths below Prefix.
type Handler struct {
	gateway  *gateway.Gateway
	messages metric.Int64Counter

	mu        sync.Mutex
	freeNames []string
}

// New returns a handler. provider may be nil.
func New(g *gateway.Gateway, provider metric.MeterProvider) (*Handler, error) {
	if provider == nil {
		provider = noop.NewMeterProvider()
	}
	messages, err := provider.Meter("geminga/restproducer").Int64Counter("geminga.rest_producer.messages",
		metric.WithUnit("{message}"),
		metric.WithDescription("Messages of the REST producer: published or failed."))
	if err != nil {
		return nil, err
	}
	h := &Handler{gateway: g, messages: messages}
	h.count(0, 0)
	return h, nil
}

func (h *Handler) count(published, failed int) {
	for event, n := range map[string]int{"published": published, "failed": failed} {
		h.messages.Add(context.Background(), int64(n), metric.WithAttributes(attribute.String("event", event)))
	}
}

type answer struct {
	Results       []result `json:"messagePublishResults"`
	SchemaVersion int64    `json:"schemaVersion"`
}

type result struct {
	MessageID     string `json:"messageId,omitempty"`
	ErrorCode     int    `json:"errorCode"`
	ErrorMsg      string `json:"errorMsg,omitempty"`
	SchemaVersion int64  `json:"schemaVersion"`
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a, err := h.serve(w, r)
	if err != nil {
		h.gateway.Refuse(w, r, err)
		return
	}
	health.WriteJSON(w, http.StatusOK, a)
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request) (*answer, error) {
	ctx, cancel := context.WithTimeoutCause(r.Context(), requestTimeout, client.ErrTimeout)
	defer cancel()
	id, err := h.gateway.Identify(r, "")
	if err != nil {
		return nil, err
	}
	topic, err := topicOf(gateway.Segments(r, Prefix))
	if err != nil {
		return nil, err
	}
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		return nil, fmt.Errorf("%w: messages are sent by POST, and read by a WebSocket", gateway.ErrMethod)
	}
	if err := h.gateway.Authorize(ctx, id, authz.OnTopic(authz.Produce, topic, "").Creating()); err != nil {
		return nil, err
	}
	req, err := readRequest(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return nil, err
	}
	if err := gateway.CheckProducerName(string(req.ProducerName)); err != nil {
		return nil, err
	}
	e, err := h.encoderFor(ctx, topic, req)
	if err != nil {
		return nil, err
	}
	messages, err := req.outgoing(e)
	if err != nil {
		return nil, err
	}
	return h.publish(ctx, client.ProducerOptions{
		Topic: topic.String(), Name: string(req.ProducerName), Schema: e.schema, Lazy: true, NoCreate: true,
		Metadata: gateway.Describe(r, id, "rest"), ConnectionGroup: gateway.ProducerGroup(topic),
	}, messages)
}

func topicOf(path []string) (naming.TopicName, error) {
	if len(path) != 4 && (len(path) != 6 || path[4] != "partitions") {
		return naming.TopicName{}, fmt.Errorf("%w: use /topics/persistent/TENANT/NAMESPACE/TOPIC, perhaps followed by /partitions/N",
			gateway.ErrNoPath)
	}
	topic, err := gateway.TopicOf(path)
	if err != nil || len(path) == 4 {
		return topic, err
	}
	n, err := strconv.ParseUint(path[5], 10, 31)
	if err != nil || topic.Partition >= 0 {
		return topic, fmt.Errorf("%w: %.100q is no partition of %s", gateway.ErrBadRequest, path[5], topic)
	}
	return topic.WithPartition(int(n)), nil
}

// takeName returns a producer's name that no request uses now. Names are used again, because deduplication remembers each for
// hours.
func (h *Handler) takeName() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := len(h.freeNames)
	if n == 0 {
		return "rest-" + rand.Text()
	}
	name := h.freeNames[n-1]
	h.freeNames = h.freeNames[:n-1]
	return name
}

func (h *Handler) returnName(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.freeNames = append(h.freeNames, name)
}

// publish fails as a whole only if no message was sent.
func (h *Handler) publish(ctx context.Context, o client.ProducerOptions, messages []*client.Outgoing) (*answer, error) {
	// With another's sequence ids, a name that is used again would make messages look like duplicates.
	pooled := o.Name == "" && !slices.ContainsFunc(messages, func(m *client.Outgoing) bool { return m.SequenceID != nil })
	if pooled {
		o.Name = h.takeName()
	}
	p, err := h.gateway.Client.NewProducer(ctx, o)
	if err != nil {
		return nil, err
	}
	a, err := send(ctx, p, messages)
	if err != nil {
		_ = p.Close(context.WithoutCancel(ctx))
		return nil, err
	}
	closeErr := a.close(ctx, p)
	failed := 0
	for i := range a.Results {
		a.Results[i].SchemaVersion = a.SchemaVersion
		if a.Results[i].ErrorCode != 0 {
			failed++
		}
	}
	h.count(len(messages)-failed, failed)
	if pooled && failed == 0 && closeErr == nil { // else a message may still be on its way under that name
		h.returnName(o.Name)
	}
	return &a.answer, nil
}

// sending is an answer whose results are still coming.
type sending struct {
	answer
	open sync.WaitGroup
}

// send stops at the first message that is refused, so that none is stored after a gap.
func send(ctx context.Context, p *client.Producer, messages []*client.Outgoing) (*sending, error) {
	s := &sending{answer: answer{Results: make([]result, len(messages))}}
	var refused error
	for i, m := range messages {
		s.open.Add(1)
		done := func(id client.MessageID, err error) {
			s.Results[i] = result{MessageID: id.String()}
			if err != nil {
				s.Results[i] = result{ErrorCode: publishFailed, ErrorMsg: err.Error()}
			}
			s.open.Done()
		}
		if refused != nil {
			done(client.MessageID{}, fmt.Errorf("not sent, because an earlier message was refused: %w", refused))
			continue
		}
		_, refused = gateway.WhileBusy(ctx, busyFor, func() (struct{}, error) { return struct{}{}, p.SendAsync(ctx, m, done) })
		if refused != nil && i == 0 {
			return nil, refused
		} else if refused != nil {
			done(client.MessageID{}, refused)
		}
	}
	return s, nil
}

// close waits for the receipts until ctx ends, and then fails the rest.
func (s *sending) close(ctx context.Context, p *client.Producer) error {
	_ = p.Flush(ctx) // each message has its own result
	s.SchemaVersion = p.SchemaVersion()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	err := p.Close(ctx)
	s.open.Wait()
	return err
}
