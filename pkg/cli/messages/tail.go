package messages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// tailing is one run of tail.
type tailing struct {
	printer
	last              uint32
	since             string
	follow            bool
	count             uint64
	offset, partition numberFlag

	start   client.ReaderOptions
	parts   []*part
	grows   bool // the topic has partitions, and may get more
	written atomic.Int64
}

// part reads one partition. Each has a reader of its own, because each begins at its own message, and they are merged by time.
type part struct {
	reader  *client.Consumer
	timeout time.Duration
	// The stored messages from first to end are to be printed.
	first, end client.Position
	stored     bool // some of them are left
	head       *client.Message
}

// Tail returns the command that looks at messages.
func Tail(s *session.Session) *cobra.Command {
	t := &tailing{printer: printer{Session: s}}
	cmd := s.Command("tail TOPIC", "Print the last messages, or follow new ones; acknowledges nothing", t.run)
	cmd.Aliases = []string{"peek"}
	cmd.Long = "Prints messages, decoded by the topic's schema. It acknowledges nothing, and creates no " +
		"subscription and no topic.\n" +
		"The stored messages of all partitions are printed in the order of their publish times.\n" +
		"With --offset and without --follow, they are printed one partition after the other."
	cmd.Example = "  geminga tail orders\n  geminga tail orders --since 15m --follow\n" +
		"  geminga tail orders --since earliest -o json\n" +
		"  geminga tail orders --partition 2 --offset 1500 --count 1"
	f := cmd.Flags()
	f.Uint32VarP(&t.last, "last", "l", 10, "begin with the last `NUMBER` messages")
	f.StringVar(&t.since, "since", "", "begin at a `TIME`: earliest, how long ago, or a date and time")
	f.BoolVarP(&t.follow, "follow", "f", false, "keep printing new messages until Ctrl-C")
	f.Uint64VarP(&t.count, "count", "c", 0, "stop after this `NUMBER` of messages")
	f.Var(&t.offset, "offset", "start at this Kafka offset (a `NUMBER`) in each partition")
	f.Var(&t.partition, "partition", "read only the partition with this `NUMBER`")
	session.CompleteWith(cmd, "since", "earliest")
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		switch {
		case t.since != "" && f.Changed("last"):
			err = errors.New("give --last or --since, not both")
		case t.offset.given && (t.since != "" || f.Changed("last")):
			err = errors.New("--offset cannot be combined with --last or --since")
		case f.Changed("count") && t.count == 0:
			err = errors.New("--count must be more than 0")
		case t.since == "earliest":
			t.start.Start = client.Earliest()
		case t.since != "":
			t.start.StartTime, err = units.ParseTime(t.since, time.Now())
		}
		return session.Invalid(err)
	}
	t.addFlags(cmd)
	return cmd
}

func (t *tailing) run(ctx context.Context, args []string) error {
	return withTopic(ctx, t.Session, args[0], func(c connection) (err error) {
		c.topic, err = c.partition(ctx, t.partition)
		if err != nil {
			return err
		}
		t.conn = c
		if !c.topic.IsPersistent() && !t.follow {
			return session.Fail(session.Usage, errors.New("a non-persistent topic stores no messages"), "Add --follow.")
		}
		if t.offset.given {
			return (&offsetReader{printer: &t.printer, offset: t.offset.value, count: t.count, follow: t.follow}).run(ctx)
		}
		partitions, err := t.awaitTopic(ctx)
		if err != nil {
			return err
		}
		// Closing the connections ends the readers.
		most := int64(math.MaxInt64)
		err = t.Wait("Finding the messages", func() (err error) {
			if err = t.open(ctx, partitions); err == nil && t.since == "" && c.topic.IsPersistent() {
				most, err = t.goBack(ctx)
			}
			return err
		})
		if err != nil {
			return err
		}
		if err := t.printAll(ctx, most); !errors.Is(err, errEnough) {
			return err
		}
		return t.Out.Err()
	})
}

// errEnough ends the printing when --count is reached.
var errEnough = errors.New("enough messages are printed")

func (t *tailing) printAll(ctx context.Context, stored int64) error {
	defer t.progress(&t.written)()
	if t.follow {
		stored = math.MaxInt64
	}
	if err := cmp.Or(t.printStored(ctx, stored), t.flush()); err != nil {
		return err
	}
	switch {
	case !t.Out.IsTerminal():
	case t.follow:
		t.Err.Line("Waiting for messages. Ctrl-C ends.")
	case t.written.Load() == 0:
		t.Err.Line("No such message is stored. --follow waits for new ones.")
	}
	if t.follow {
		return t.printNew(ctx)
	}
	return nil
}

// awaitTopic returns the number of partitions. With --follow it waits for a missing topic, all of whose messages are then new.
func (t *tailing) awaitTopic(ctx context.Context) (int, error) {
	for waited := false; ; waited = true {
		n, err := t.conn.Partitions(ctx, t.conn.topic.String())
		if !t.follow || !client.HasCode(err, pulsarpb.ServerError_TopicNotFound) {
			return n, err
		}
		if !waited {
			t.Warn(fmt.Sprintf("%s does not exist yet", t.conn.topic))
			t.since, t.start = "earliest", client.ReaderOptions{Start: client.Earliest()}
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(500 * time.Millisecond):
		}
	}
}

func (t *tailing) open(ctx context.Context, partitions int) error {
	if t.conn.topic.Partition >= 0 {
		partitions = 0
	}
	t.grows = partitions > 0
	names := adminclient.Topic{Name: t.conn.topic, Partitions: partitions}.Parts()
	t.parts = make([]*part, len(names))
	var g errgroup.Group
	g.SetLimit(16)
	for i, name := range names {
		g.Go(func() error {
			reader, err := t.newReader(ctx, t.start, name, len(names))
			if err != nil {
				return err
			}
			t.parts[i] = &part{reader: reader, timeout: t.Timeout, stored: t.since != "" && name.IsPersistent()}
			return nil
		})
	}
	return g.Wait()
}

func (t *tailing) newReader(
	ctx context.Context, o client.ReaderOptions, name naming.TopicName, readers int,
) (*client.Consumer, error) {
	o.Topics, o.NoCreate, o.QueueSize, o.QueueBytes = []string{name.String()}, true, max(10, queueSize/readers), 16<<20/readers
	return t.conn.NewReader(ctx, o)
}

// goBack moves the readers to the last messages, and returns how many there are. The readers are open before these are looked up,
// so that one which stays where it is misses nothing.
func (t *tailing) goBack(ctx context.Context) (found int64, _ error) {
	if t.last == 0 {
		return 0, nil
	}
	const otherwise = "Use --since or --last 0 instead."
	admin, err := t.Admin()
	if err != nil {
		return 0, session.HintOn(session.Usage, err, "Add --url. "+otherwise)
	}
	oldest := map[int]adminclient.StoredMessage{}
	err = admin.LastMessages(ctx, t.conn.topic, int64(t.last), func(m adminclient.StoredMessage) {
		oldest[max(m.Partition, 0)], found = m, found+1
	})
	if status := adminclient.StatusOf(err); status >= http.StatusBadRequest && status < http.StatusInternalServerError {
		return 0, session.HintOn(session.Failed, err, "--last needs a route that Pulsar and older brokers lack. "+otherwise)
	}
	if err != nil {
		return 0, err
	}
	var g errgroup.Group
	g.SetLimit(16)
	for i, m := range oldest {
		if t.conn.topic.Partition >= 0 {
			i = 0
		}
		if i < len(t.parts) { // else the topic has just grown
			g.Go(func() error { return t.parts[i].seek(ctx, m) })
		}
	}
	return found, g.Wait()
}

func (p *part) seek(ctx context.Context, m adminclient.StoredMessage) error {
	id, err := parseID(m.ID)
	if err != nil {
		return fmt.Errorf("%w: %w", adminclient.ErrBadAnswer, err)
	}
	p.first, p.stored = id.Position, true
	if m.Chunks > 1 { // its other chunks lie before it, and have its time
		return p.reader.SeekTime(ctx, time.UnixMilli(m.PublishTime))
	}
	return p.reader.Seek(ctx, id)
}

func comparePositions(a, b client.Position) int {
	return cmp.Or(cmp.Compare(a.Ledger, b.Ledger), cmp.Compare(a.Entry, b.Entry))
}

// begin notes where the partition ends now, so that printing ends although producers go on.
func (p *part) begin(ctx context.Context, follow bool) error {
	if !p.stored {
		return nil
	}
	ids, err := p.reader.LastMessageIDs(ctx)
	if err != nil {
		return err
	}
	for _, id := range ids {
		p.end = id.Position
	}
	return p.advance(ctx, follow)
}

// advance sets head to the next stored message, or to nil. When following, the first that is newer must not be lost, and is a
// head too.
func (p *part) advance(ctx context.Context, follow bool) (err error) {
	for p.head = nil; p.stored && p.head == nil; {
		p.stored, err = p.hasNext(ctx)
		if err != nil || !p.stored {
			return err
		}
		m, err := p.reader.Receive(ctx)
		if err != nil {
			return err
		}
		p.stored = comparePositions(m.ID.Position, p.end) <= 0
		if (p.stored || follow) && comparePositions(m.ID.Position, p.first) >= 0 {
			p.head = m
		}
	}
	return nil
}

// hasNext asks again and again, because a broker passes over markers and aborted messages without telling the reader.
func (p *part) hasNext(ctx context.Context) (bool, error) {
	for wait, start := 200*time.Millisecond, time.Now(); time.Since(start) < p.timeout; wait = min(2*wait, 10*time.Second) {
		moment, cancel := context.WithTimeout(ctx, wait)
		has, err := p.reader.HasNext(moment)
		cancel()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return has, err
		}
	}
	return false, fmt.Errorf("%w: the stored messages do not arrive", client.ErrTimeout)
}

func (t *tailing) printStored(ctx context.Context, most int64) error {
	var queue []*part // by the times of their heads
	enqueue := func(p *part) {
		if p.head != nil {
			at, _ := slices.BinarySearchFunc(queue, p.head.PublishTime, func(q *part, at time.Time) int {
				return q.head.PublishTime.Compare(at)
			})
			queue = slices.Insert(queue, at, p)
		}
	}
	for _, p := range t.parts {
		if err := p.begin(ctx, t.follow); err != nil {
			return err
		}
		enqueue(p)
	}
	for ; len(queue) > 0 && most > 0; most-- {
		p := queue[0]
		queue = slices.Delete(queue, 0, 1)
		if err := cmp.Or(ctx.Err(), t.print(ctx, p.head)); err != nil {
			return err
		}
		if err := p.advance(ctx, t.follow); err != nil {
			return err
		}
		enqueue(p)
	}
	return nil
}

func (t *tailing) print(ctx context.Context, m *client.Message) error {
	switch err := t.add(ctx, m); {
	case errors.Is(err, errEncrypted):
		t.Warn(err.Error())
	case err != nil:
		return err
	}
	if uint64(t.written.Add(1)) == t.count {
		return errEnough
	}
	if t.full() {
		return t.flush()
	}
	return nil
}

func (t *tailing) printNew(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	g, ctx := errgroup.WithContext(ctx)
	arrivals := make(chan *client.Message)
	for _, p := range t.parts {
		g.Go(func() error { return p.forward(ctx, arrivals) })
	}
	if t.grows {
		g.Go(func() error {
			return t.awaitPartitions(ctx, func(p *part) { g.Go(func() error { return p.forward(ctx, arrivals) }) })
		})
	}
	var due <-chan time.Time
	for err == nil && ctx.Err() == nil {
		select {
		case m := <-arrivals:
			err = t.print(ctx, m)
			if due == nil {
				due = time.After(flushDelay)
			}
		case <-due:
			err, due = t.flush(), nil
		case <-ctx.Done():
		}
	}
	cancel()
	return cmp.Or(err, g.Wait(), t.flush())
}

// partitionsInterval is how often tail asks whether its topic has grown.
const partitionsInterval = time.Second

// awaitPartitions reads those that are added from their start, as all their messages are new.
func (t *tailing) awaitPartitions(ctx context.Context, added func(*part)) error {
	for have := len(t.parts); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(partitionsInterval):
		}
		n, err := t.conn.Partitions(ctx, t.conn.topic.String())
		for err == nil && have < n {
			var reader *client.Consumer
			reader, err = t.newReader(ctx, client.ReaderOptions{Start: client.Earliest()}, t.conn.topic.WithPartition(have), n)
			if err == nil {
				added(&part{reader: reader})
				have++
			}
		}
		// Any other failure may pass, and the readers outlast it too.
		if client.HasCode(err, pulsarpb.ServerError_AuthorizationError, pulsarpb.ServerError_NotAllowedError) {
			return err
		}
	}
}

func (p *part) forward(ctx context.Context, to chan<- *client.Message) error {
	for {
		m, err := p.reader.Receive(ctx)
		if err != nil {
			return err
		}
		select {
		case to <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
