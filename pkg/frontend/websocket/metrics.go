package websocket

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

// event is what can happen to a message.
type event int

const (
	published event = iota
	failed
	delivered
	acknowledged
	negativelyAcknowledged
	deadLettered
	events
)

var eventNames = [events]string{"published", "failed", "delivered", "acknowledged", "negatively_acknowledged", "dead_lettered"}

type metrics struct {
	messages         [events]atomic.Int64
	sockets          metric.Int64UpDownCounter
	closes, refusals metric.Int64Counter
}

func newMetrics(provider metric.MeterProvider) (*metrics, error) {
	if provider == nil {
		provider = noop.NewMeterProvider()
	}
	m, meter := &metrics{}, provider.Meter("geminga/websocket")
	var errs [4]error
	m.sockets, errs[0] = meter.Int64UpDownCounter("geminga.websocket.sockets", metric.WithUnit("{socket}"),
		metric.WithDescription("Open WebSockets of producers, consumers and readers."))
	m.closes, errs[1] = meter.Int64Counter("geminga.websocket.closes", metric.WithUnit("{socket}"),
		metric.WithDescription("WebSockets that have ended: peer, idle, bad_frame, expired, revoked, shutdown or error."))
	m.refusals, errs[2] = meter.Int64Counter("geminga.websocket.refusals", metric.WithUnit("{request}"),
		metric.WithDescription("Requests for a WebSocket that were refused, by HTTP status."))
	_, errs[3] = meter.Int64ObservableCounter("geminga.websocket.messages", metric.WithUnit("{message}"),
		metric.WithDescription(
			"Messages of WebSockets: published, failed, delivered, acknowledged, negatively_acknowledged or dead_lettered."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			for e := range events {
				o.Observe(m.messages[e].Load(), metric.WithAttributes(attribute.String("event", eventNames[e])))
			}
			return nil
		}))
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	for _, kind := range []string{"producer", "consumer", "reader"} {
		m.sockets.Add(context.Background(), 0, ofKind(kind))
	}
	return m, nil
}

func ofKind(kind string) metric.AddOption {
	return metric.WithAttributes(attribute.String("kind", kind))
}

func (m *metrics) count(e event) { m.messages[e].Add(1) }

func (m *metrics) opened(kind string) { m.sockets.Add(context.Background(), 1, ofKind(kind)) }

func (m *metrics) closed(kind, cause string) {
	m.sockets.Add(context.Background(), -1, ofKind(kind))
	m.closes.Add(context.Background(), 1, metric.WithAttributes(attribute.String("cause", cause)))
}

func (m *metrics) refused(status int) {
	m.refusals.Add(context.Background(), 1, metric.WithAttributes(attribute.Int("status", status)))
}
