//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"geminga/pkg/messaging/protocol"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// Only Java's V5 client knows scalable topics. These clients do what it does, with a stream for each of a few keys.
const (
	scalablePath         = "scalable/public/default/" + scalableTopic
	scalableSubscription = prefix + "stream"
	scalableKeys         = 4
	reshapeEvery         = 20 * time.Second
)

type segment struct {
	id        int
	Active    bool
	HashRange struct{ Start, End int }
}

func (s segment) topic() string {
	return fmt.Sprintf("segment://public/default/%s/%04x-%04x-%d", scalableTopic, s.HashRange.Start, s.HashRange.End, s.id)
}

// segments asks one of the brokers, and returns them in the order of their ranges.
func (l *load) segments(ctx context.Context, brokers []*machine, sealedToo bool) (all []segment, err error) {
	var graph struct{ Segments map[int]segment }
	err = l.admin(2*clientTimeout, brokers[rand.N(len(brokers))]).Do(ctx, "GET", "/admin/v2/"+scalablePath, nil, &graph)
	for id, s := range graph.Segments {
		s.id = id
		if s.Active || sealedToo {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b segment) int { return a.HashRange.Start - b.HashRange.Start })
	return all, err
}

func (l *load) startScalable() error {
	const name = "scalable topic, producer"
	streams := l.addStreams(scalableTopic, nil, scalableKeys)
	m, r := l.pauses.newMeter(name, nil, streams), l.addReader("scalable topic, stream consumer", nil, inOrder, scalableTopic)
	c, err := l.ownClient(l.in(nil), "scalable topic")
	if err != nil {
		return err
	}
	for _, s := range streams {
		l.producers.Go(func() {
			n := s.next(false)
			l.keepRunning(l.producing, name, func() error { return l.sendToSegment(c, s, &n, m) })
		})
	}
	consumer := &streamConsumer{load: l, client: c, reader: r, segments: map[string]context.CancelFunc{}}
	go l.keepRunning(context.Background(), r.name, consumer.follow)
	go func() {
		for pause(l.producing, reshapeEvery) {
			if err := l.reshape(); err != nil {
				l.log.Warn("the scalable topic keeps its shape", "error", err)
			}
		}
	}()
	return nil
}

// sendToSegment sends a key's messages from number n on, until its segment is sealed.
func (l *load) sendToSegment(c *client.Client, s *stream, n *int, m *meter) error {
	ctx, hash := l.producing, s.partition<<16/scalableKeys
	active, err := l.segments(ctx, l.brokers(), false)
	i := slices.IndexFunc(active, func(s segment) bool { return s.HashRange.End >= hash })
	if i < 0 {
		return errors.Join(errors.New("no segment has the key"), err)
	}
	p, err := c.NewProducer(ctx, client.ProducerOptions{Topic: active[i].topic()})
	if err != nil {
		return err
	}
	defer func() { go func() { _ = p.Close(ctx) }() }()
	for {
		message := &client.Outgoing{Payload: s.value(*n), Properties: map[string]string{idHeader: s.id(*n)}}
		done := make(chan error, 1)
		if err := p.SendAsync(ctx, message, func(_ client.MessageID, err error) { done <- err }); err != nil {
			return err
		}
		if err := l.awaitReceipt(active[i], done); err != nil {
			return err
		}
		s.acknowledged(*n)
		m.progress(s)
		if !pause(ctx, pace) {
			return nil
		}
		*n = s.next(false)
	}
}

// awaitReceipt gives up when the segment is sealed. A broker holds such a send back, because a V5 client follows the segments.
func (l *load) awaitReceipt(to segment, done <-chan error) error {
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(clientTimeout / 2):
		}
		if active, err := l.segments(l.producing, l.brokers(), false); err == nil && !slices.Contains(active, to) {
			return errors.New("the segment is sealed")
		}
	}
}

// reshape splits the wider of two segments, or merges two of three.
func (l *load) reshape() error {
	active, err := l.segments(l.producing, l.brokers(), false)
	if len(active) < 2 {
		return errors.Join(errors.New("too few segments"), err)
	}
	width := func(s segment) int { return s.HashRange.End - s.HashRange.Start }
	change := fmt.Sprint("/split/", slices.MaxFunc(active, func(a, b segment) int { return width(a) - width(b) }).id)
	if i := rand.N(len(active) - 1); len(active) > 2 {
		change = fmt.Sprintf("/merge/%d/%d", active[i].id, active[i+1].id)
	}
	admin := l.admin(reshapeEvery, l.brokers()[rand.N(len(l.zones))])
	err = admin.Do(l.producing, "POST", "/admin/v2/"+scalablePath+change, nil, nil)
	if err == nil {
		l.reshaped.Add(1)
	}
	return err
}

// streamConsumer reads the segments that the topic's controller assigns to it.
type streamConsumer struct {
	*load
	client   *client.Client
	reader   *reader
	segments map[string]context.CancelFunc
	epoch    uint64
}

// follow receives assignments from one broker, until the connection fails.
func (c *streamConsumer) follow() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	conn, err := c.dial(ctx, c.in(nil), addresses(c.brokers(), 6651)[rand.N(len(c.zones))])
	if err != nil {
		return err
	}
	defer conn.Close()
	write := func(cmd *pulsarpb.BaseCommand) {
		frame, _ := protocol.AppendCommand(nil, cmd)
		_, _ = conn.Write(frame) // the next read fails too
	}
	write(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{
		ClientVersion: new("zones"), AuthMethodName: new("token"), AuthData: []byte(c.appToken),
	}})
	for {
		cmd, err := readCommand(conn)
		switch {
		case err != nil:
			return err
		case cmd.Error != nil || cmd.ScalableTopicSubscribeResponse != nil && cmd.ScalableTopicSubscribeResponse.Error != nil:
			return fmt.Errorf("refused: %v", cmd)
		case cmd.Ping != nil:
			_, _ = conn.Write(protocol.AppendPong(nil))
		case cmd.Connected != nil:
			write(subscribeToStream())
			go func() {
				for pause(ctx, clientTimeout) {
					write(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PING.Enum(), Ping: &pulsarpb.CommandPing{}})
				}
			}()
		}
		c.assign(cmp.Or(cmd.ScalableTopicSubscribeResponse.GetAssignment(), cmd.ScalableTopicAssignmentUpdate.GetAssignment()))
	}
}

func subscribeToStream() *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE.Enum(),
		ScalableTopicSubscribe: &pulsarpb.CommandScalableTopicSubscribe{
			RequestId: new(uint64(1)), Topic: new("topic://public/default/" + scalableTopic), Subscription: new(scalableSubscription),
			ConsumerName: new("only"), ConsumerId: new(uint64(1)), ConsumerType: pulsarpb.CommandScalableTopicSubscribe_STREAM.Enum(),
		},
	}
}

func readCommand(conn net.Conn) (*pulsarpb.BaseCommand, error) {
	frame := make([]byte, 4)
	_ = conn.SetReadDeadline(time.Now().Add(2 * clientTimeout)) // it fails only if the read does
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(conn, frame[4:]); err != nil {
		return nil, err
	}
	var f protocol.Frame
	if err := f.Parse(frame); err != nil {
		return nil, err
	}
	cmd := &pulsarpb.BaseCommand{}
	return cmd, f.Unmarshal(cmd)
}

func (c *streamConsumer) assign(a *pulsarpb.ScalableAssignment) {
	if a == nil || a.GetLayoutEpoch() < c.epoch {
		return
	}
	c.epoch = a.GetLayoutEpoch()
	assigned := map[string]bool{}
	for _, s := range a.GetSegments() {
		name := s.GetSegmentTopic()
		assigned[name] = true
		if c.segments[name] == nil {
			ctx, stop := context.WithCancel(context.Background())
			c.segments[name] = stop
			go c.keepRunning(ctx, name, func() error { return c.readSegment(ctx, name) })
		}
	}
	for name, stop := range c.segments {
		if !assigned[name] {
			stop()
			delete(c.segments, name)
		}
	}
}

func (c *streamConsumer) readSegment(ctx context.Context, name string) error {
	consumer, err := c.client.Subscribe(ctx, client.ConsumerOptions{Topics: []string{name}, Subscription: scalableSubscription})
	if err != nil {
		return err
	}
	defer func() { _ = consumer.Close(context.Background()) }()
	for {
		m, err := consumer.Receive(ctx)
		if err != nil {
			return err
		}
		c.reader.receive(m.Properties[idHeader], m.Payload, m.ID)
		consumer.AckCumulative(m.ID)
	}
}
