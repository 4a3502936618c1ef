package messages

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

var subscriptionTypeTable = map[string]pulsarpb.CommandSubscribe_SubType{
	"exclusive": pulsarpb.CommandSubscribe_Exclusive, "shared": pulsarpb.CommandSubscribe_Shared,
	"failover": pulsarpb.CommandSubscribe_Failover, "key-shared": pulsarpb.CommandSubscribe_Key_Shared,
}

// consumption is one run of consume.
type consumption struct {
	printer
	kind, from        string
	count             uint64
	drain, create     bool
	idle              time.Duration
	offset, partition numberFlag

	consumer *client.Consumer
	acks     *acknowledger
	written  atomic.Int64
}

// Consume returns the command that receives with a subscription.
func Consume(s *session.Session) *cobra.Command {
	k := &consumption{printer: printer{Session: s}, kind: "exclusive", from: "earliest"}
	cmd := s.Command("consume TOPIC [SUBSCRIPTION]", "Print a subscription's messages, and acknowledge them", k.run)
	cmd.Long = "Prints each message on a line, decoded by the topic's schema, and acknowledges it once it is written.\n" +
		"It creates a missing subscription, which from then on keeps the topic's messages. To only look, use geminga tail.\n" +
		"It stops at a message that it cannot read, and leaves that in the backlog.\n" +
		"It runs until Ctrl-C, unless --count, --drain or --idle says otherwise, and ends only when its " +
		"acknowledgements are stored.\n" +
		"With --offset instead of a subscription, it reads as a Kafka consumer without a group does, and acknowledges nothing."
	cmd.Example = "  geminga consume orders billing --count 10\n  geminga consume orders backup --drain -o json >orders.jsonl\n" +
		"  geminga consume orders --partition 2 --offset 1500 --drain"
	f := cmd.Flags()
	f.Uint64VarP(&k.count, "count", "c", 0, "stop after this `NUMBER` of messages")
	f.BoolVarP(&k.drain, "drain", "e", false, "stop when the backlog is empty")
	f.BoolVar(&k.create, "create-topic", false, "create the topic if it is missing and the broker allows automatic creation")
	f.Var(session.Duration(&k.idle), "idle", "stop when no message has come for this `DURATION`")
	f.VarP(session.Choice(&k.kind, "exclusive", "shared", "failover", "key-shared"), "type", "t",
		"the subscription's `TYPE`: exclusive, shared, failover or key-shared")
	f.Var(session.Choice(&k.from, "earliest", "latest"), "from",
		"the `POSITION` at which a new subscription begins: earliest or latest")
	f.Var(&k.offset, "offset", "read without a subscription, from this Kafka offset (a `NUMBER`) in each partition")
	f.Var(&k.partition, "partition", "read only the partition with this `NUMBER`")
	session.CompleteWith(cmd, "type", "exclusive", "shared", "failover", "key-shared")
	session.CompleteWith(cmd, "from", "earliest", "latest")
	cmd.PreRunE = func(_ *cobra.Command, args []string) error {
		switch {
		case f.Changed("count") && k.count == 0: // a script that has computed 0 wants none, not all
			return session.Invalidf("--count must be more than 0")
		case !k.offset.given && len(args) < 2:
			return session.UsageError(cmd, errors.New("give a SUBSCRIPTION, or --offset"))
		case k.offset.given && (len(args) > 1 || f.Changed("from") || f.Changed("type") || k.create):
			return session.Fail(session.Usage,
				errors.New("--offset cannot be combined with a subscription, --from, --type or --create-topic"),
				"To move a subscription, use geminga subscriptions reset with an id that geminga tail --offset --verbose shows.")
		}
		return nil
	}
	k.addFlags(cmd)
	return cmd
}

func (k *consumption) run(ctx context.Context, args []string) error {
	return withTopic(ctx, k.Session, args[0], func(c connection) (err error) {
		c.topic, err = c.partition(ctx, k.partition)
		if err != nil {
			return err
		}
		k.conn = c
		if k.offset.given {
			reader := &offsetReader{printer: &k.printer, offset: k.offset.value, count: k.count, follow: !k.drain, idle: k.idle}
			return reader.run(ctx)
		}
		err = k.Wait("Connecting", func() (err error) {
			k.consumer, err = c.Subscribe(ctx, client.ConsumerOptions{Topics: []string{c.topic.String()}, Subscription: args[1],
				Type: subscriptionTypeTable[k.kind], Earliest: k.from == "earliest",
				QueueSize: int(min(cmp.Or(k.count, queueSize), queueSize)),
				NoCreate:  !k.create && c.topic.IsPersistent(), StopAtDamage: true})
			return err
		})
		if client.HasCode(err, pulsarpb.ServerError_TopicNotFound) && !k.create {
			return session.Fail(session.NotFound, err,
				"geminga topics list shows the topics that exist. To wait for the first producer of a new one, add --create-topic.")
		} else if err != nil {
			return err
		}
		if k.Out.IsTerminal() && k.count == 0 && !k.drain {
			k.Err.Line("Waiting for messages. Ctrl-C ends.")
		}
		err = k.receiveAndAcknowledge(ctx)
		_ = finish(ctx, closeTimeout, k.consumer.Close)
		if errors.Is(err, errEncrypted) || errors.Is(err, client.ErrDamaged) {
			return session.Fail(session.Failed, err, "It is not acknowledged. To skip it, use geminga subscriptions skip.")
		}
		return err
	})
}

// receiveAndAcknowledge returns nil only when the brokers have stored the acknowledgements of all that was written.
func (k *consumption) receiveAndAcknowledge(ctx context.Context) error {
	receiving, stopReceiving := context.WithCancel(ctx)
	defer stopReceiving()
	k.acks = startAcknowledger(ctx, k.consumer, k.Timeout, stopReceiving)
	stop := k.progress(&k.written)
	err := k.receiveAll(receiving)
	stop()
	if unconfirmed := k.acks.wait(); unconfirmed != nil {
		return session.Fail(session.Unreachable, unconfirmed, "Those messages have been printed, and may be delivered again.")
	}
	return err
}

const queueSize = 5000

// left is how many messages are still wanted.
func (k *consumption) left() uint64 {
	return cmp.Or(k.count, math.MaxUint64) - uint64(k.written.Load())
}

func (k *consumption) receiveAll(ctx context.Context) error {
	for last := time.Now(); k.left() > 0; {
		// The wait grows with the silence: asking many distant partitions for their ends may take long.
		wait := min(max(time.Since(last), time.Second), 30*time.Second)
		if k.idle > 0 {
			wait = min(wait, k.idle-time.Since(last))
		}
		m, ended, err := k.next(ctx, wait)
		switch {
		case err != nil:
			return err
		case m != nil:
			if err := k.writeFrom(ctx, m); err != nil {
				return err
			}
			last = time.Now()
		case ended:
			return nil
		case k.idle > 0 && time.Since(last) >= k.idle:
			return tooFew(k.written.Load(), k.count, "geminga subscriptions show says whether more are waiting.")
		}
	}
	return nil
}

// next returns neither a message nor the end if the wait passes.
func (k *consumption) next(ctx context.Context, wait time.Duration) (m *client.Message, ended bool, err error) {
	moment, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	more := true
	if k.drain {
		more, err = k.consumer.HasNext(moment)
	}
	if more && err == nil {
		m, err = k.consumer.Receive(moment)
	}
	if err != nil && moment.Err() != nil && !errors.Is(err, client.ErrDamaged) {
		return nil, k.consumer.EndOfTopic(), ctx.Err()
	}
	return m, !more, err
}

// writeFrom writes a message and those that follow at once, and then acknowledges them.
func (k *consumption) writeFrom(ctx context.Context, m *client.Message) (err error) {
	soon, cancel := context.WithTimeout(ctx, flushDelay)
	defer cancel()
	var ids []client.MessageID
	for m != nil {
		if err = k.add(ctx, m); err != nil {
			break
		}
		if ids = append(ids, m.ID); k.full() || uint64(len(ids)) == k.left() {
			break
		}
		m, _ = k.consumer.Receive(soon) // an error that lasts comes again at the next call
	}
	if err := k.flush(); err != nil {
		return err
	}
	k.acks.add(ids)
	k.written.Add(int64(len(ids)))
	return err
}
