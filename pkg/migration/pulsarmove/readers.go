package pulsarmove

import (
	"context"
	"errors"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration/verification"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// log is a reader whose errors name its cluster.
type log struct {
	*verification.Reader
	cluster *cluster
}

func (l log) Next(ctx context.Context) (*verification.Entry, error) {
	e, err := l.Reader.Next(ctx)
	if err != nil {
		return nil, l.cluster.failed("its brokers", err)
	}
	return e, nil
}

// emptyLog is that of a partition which does not exist.
type emptyLog struct{}

func (emptyLog) Next(context.Context) (*verification.Entry, error) { return nil, nil }

// openLog begins to read a partition, or its compacted view, behind a position.
func (c *cluster) openLog(ctx context.Context, name naming.TopicName, after adminclient.Position, compacted bool) (log, error) {
	brokers, err := c.brokers(ctx, name)
	if err != nil {
		return log{}, err
	}
	reader, err := verification.Open(ctx, brokers, verification.ReaderOptions{
		Topic: name, Subscription: holdName, After: after, Compacted: compacted, Patience: c.readTimeout,
	})
	return log{reader, c}, c.failed("its brokers", err)
}

// reading is a pass over the first entries of a partition.
type reading struct {
	name      naming.TopicName
	compacted bool
	entries   int64 // at most
	visit     func(*client.Entry) (more bool, _ error)
}

func (c *cluster) read(ctx context.Context, r reading) error {
	if r.entries <= 0 {
		return nil
	}
	l, err := c.openLog(ctx, r.name, adminclient.Earliest, r.compacted)
	if err != nil {
		return err
	}
	defer l.Close(ctx)
	for range r.entries {
		e, err := l.Next(ctx)
		if e == nil {
			return err
		}
		if more, err := r.visit(&e.Entry); err != nil || !more {
			return err
		}
	}
	return nil
}

func isUnreachable(err error) bool {
	return errors.Is(err, client.ErrUnreachable) || errors.Is(err, client.ErrTimeout)
}

// isRefusedByPolicy reports an error that one of the readerLimits may have caused.
func isRefusedByPolicy(err error) bool {
	return client.HasCode(err, pulsarpb.ServerError_NotAllowedError, pulsarpb.ServerError_ConsumerBusy)
}

// compareRefused compares the partitions again that have refused a reader. It lifts the limits of one topic at a time, and only
// for as long as that is read.
func (vf *verifier) compareRefused(ctx context.Context, parts []*partition) error {
	var topics []*topic
	for _, p := range parts {
		if p.compared.refused && !slices.Contains(topics, p.topic) {
			topics = append(topics, p.topic)
		}
	}
	for _, t := range topics {
		refused := filter(t.parts, func(p *partition) bool { return p.compared != nil && p.compared.refused })
		err := vf.policies.withReadersAdmitted(ctx, t, func() error { return vf.compareAll(ctx, refused) })
		for _, p := range refused {
			if adminclient.StatusOf(err) != 0 { // a broker without topic policies
				p.compared.err = errors.Join(p.compared.err, err)
			}
			p.compared.refused = false
		}
		if err != nil && adminclient.StatusOf(err) == 0 {
			return err
		}
	}
	return nil
}

// withReadersAdmitted also undoes what an interrupted run has left.
func (pe *policyEditor) withReadersAdmitted(ctx context.Context, t *topic, read func() error) (err error) {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
		defer cancel()
		err = errors.Join(err, pe.linker.undo(ctx, kindReader, func(r record) bool { return r.Owner == t.namespace.String() }))
	}()
	for _, c := range []*cluster{pe.pulsar, pe.geminga} {
		for field, byDefault := range readerLimits(c.settings) {
			if err := pe.admitReader(ctx, c, t, policyOf(field), byDefault); err != nil {
				return err
			}
		}
	}
	if err := pe.pause(ctx); err != nil {
		return err
	}
	return read()
}

func (pe *policyEditor) admitReader(ctx context.Context, c *cluster, t *topic, p *policy, byDefault policyValue) error {
	inForce, err := c.policyInForce(ctx, p, t.Name, byDefault)
	o := override{at: p.at(t.scope()), now: admittingReader(p.field, inForce)}
	if err != nil || o.now == unset {
		return err
	}
	o.before, err = c.readPolicy(ctx, p, o.at)
	if err != nil {
		return err
	}
	return pe.override(ctx, c, kindReader, t.namespace.String(), o)
}

// policyInForce asks the topic, then its namespace.
func (c *cluster) policyInForce(
	ctx context.Context, p *policy, name naming.TopicName, byDefault policyValue,
) (policyValue, error) {
	ofTopic := p.at(adminclient.Scope{Topic: &name})
	for _, at := range []place{ofTopic, ofTopic.global(), p.at(adminclient.Scope{Namespace: name.NamespaceName()})} {
		if v, err := c.readPolicy(ctx, p, at); err != nil || v != unset {
			return v, err
		}
	}
	return byDefault, nil
}
