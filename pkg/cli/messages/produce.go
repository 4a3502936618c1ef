package messages

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/sys/textfile"
	"geminga/rpc/pulsarpb"
)

const defaultBatch = 500

// production is one run of produce.
type production struct {
	*session.Session
	composer
	file, compression string
	encoding          session.Encoding
	partition         numberFlag
	delay             time.Duration
	batch             uint16
	raw               bool

	lines    bool // the input is standard input's lines
	receipts receipts
}

// Produce returns the command that sends messages.
func Produce(s *session.Session) *cobra.Command {
	p := &production{Session: s, compression: "none"}
	cmd := s.Command("produce TOPIC [MESSAGE...]", "Send messages: the arguments, or each line of standard input", p.run)
	cmd.Long = "Sends each argument as a message. Without arguments, it sends each non-empty line of standard input.\n" +
		"If the topic has a schema, write each message as JSON; it is encoded with that schema.\n" +
		"It succeeds only when every message is acknowledged. Otherwise it stops, and says which lines were not."
	cmd.Example = "  geminga produce greetings hello\n" +
		"  geminga produce orders --key 17 --property source=shop '{\"id\":17}'\n" +
		"  geminga produce prices --key-separator = <prices.txt\n" +
		"  geminga produce prices --key tea --tombstone"
	f := cmd.Flags()
	f.StringVarP(&p.key, "key", "k", "", "the `KEY` of all messages")
	f.StringVarP(&p.keySeparator, "key-separator", "K", "", "each message begins with its key and this `TEXT`; \\t is a tab")
	f.StringArrayVarP(&p.properties, "property", "p", nil, "a property of all messages, as `NAME=VALUE`; can be repeated")
	f.BoolVarP(&p.tombstone, "tombstone", "Z", false,
		"send a null value instead of an empty one, which deletes the key on a compacted topic")
	f.Var(&p.partition, "partition", "send to the partition with this `NUMBER`, whatever the key")
	p.encoding.AddFlag(cmd)
	f.StringVar(&p.file, "file", "", "send this whole `FILE` (- for standard input) as one message")
	f.BoolVar(&p.raw, "raw", false,
		"send bytes as they are: use no schema, and keep empty lines, carriage returns and byte order marks")
	f.Var(session.Duration(&p.delay), "delay", "delay the delivery to shared subscriptions by this `DURATION`")
	f.Uint16Var(&p.batch, "batch", 0,
		"the maximum number of `MESSAGES` in a batch (default 500 for lines without keys of their own, else 1)")
	f.Var(session.Choice(&p.compression, "none", "lz4", "zlib", "zstd", "snappy"), "compression",
		"the `CODEC`: none, lz4, zlib, zstd or snappy")
	session.CompleteWith(cmd, "compression", "none", "lz4", "zlib", "zstd", "snappy")
	return cmd
}

func (p *production) checkFlags(texts []string) error {
	switch {
	case p.file != "" && len(texts) > 0:
		return session.Invalidf("give --file or messages, not both")
	case p.raw && p.encoding.Charset != nil:
		return session.Invalidf("give --raw or --encoding, not both")
	}
	p.lines = p.file == "" && len(texts) == 0 && !p.isOneTombstone()
	return p.prepare()
}

// readTexts returns the messages that are not lines.
func (p *production) readTexts(ctx context.Context, args []string) (texts [][]byte, _ error) {
	for _, arg := range args {
		texts = append(texts, []byte(arg))
	}
	switch {
	case p.file != "":
		text, err := p.ReadFile(ctx, p.file, maxMessage)
		return [][]byte{text}, err
	case len(texts) == 0 && p.isOneTombstone():
		return [][]byte{nil}, nil
	}
	return texts, nil
}

func (p *production) run(ctx context.Context, args []string) error {
	if err := p.checkFlags(args[1:]); err != nil {
		return err
	}
	texts, err := p.readTexts(ctx, args[1:])
	if err != nil {
		return err
	}
	return withTopic(ctx, p.Session, args[0], func(c connection) (err error) {
		c.topic, err = c.partition(ctx, p.partition)
		if err != nil {
			return err
		}
		producer, err := p.open(ctx, c)
		if err != nil {
			return err
		}
		o := outcome{Topic: c.topic.String()}
		err = p.sendAll(ctx, producer, p.decoded(fromList(texts...)), &o)
		return p.report(o, err)
	})
}

// decoded turns a file or arguments into UTF-8 if they are text: by --encoding, or as a file for a schema. Others are bytes.
func (p *production) decoded(texts source) source {
	if p.encoding.Charset == nil && (p.file == "" || p.codec == nil) {
		return texts
	}
	return func() ([]byte, error) {
		text, err := texts()
		if err != nil {
			return nil, err
		}
		return textfile.ToUTF8(text, p.encoding.Charset)
	}
}

// useJSONSchema checks the messages against the JSON Schema of the topic's subject, if it has one. Kafka consumers get them with its id.
func (p *production) useJSONSchema(ctx context.Context, c connection) error {
	schema, version, err := c.Schema(ctx, c.topic.String(), schemaid.JSONSchema)
	if errors.Is(err, client.ErrNoSchema) || err == nil && version != schemaid.JSONSchema {
		return nil
	}
	if err == nil {
		p.codec, err = schemacodec.NewJSONSchema(schema.Data)
	}
	return err
}

func (p *production) open(ctx context.Context, c connection) (*client.Producer, error) {
	defer p.Err.Progress(func() string { return "Connecting" })()
	o := client.ProducerOptions{Topic: c.topic.String(), SendTimeout: p.Timeout, MaxPending: 10_000,
		Compression: pulsarpb.CompressionType(pulsarpb.CompressionType_value[strings.ToUpper(p.compression)])}
	schema, _, err := c.Schema(ctx, o.Topic, client.LatestSchema)
	if err != nil && !errors.Is(err, client.ErrNoSchema) {
		return nil, err
	}
	if !p.raw { // bytes that are sent raw do not claim to fit the schema
		o.Schema = schema
	}
	if err := p.useSchema(o.Schema); err != nil {
		return nil, err
	}
	if schema == nil && !p.raw {
		if err := p.useJSONSchema(ctx, c); err != nil {
			return nil, err
		}
	}
	// A Key_Shared subscription gives a whole batch to the consumer of one key.
	o.BatchMessages = int(p.batch)
	if p.batch == 0 && p.lines && p.keySeparator == "" && !p.keyInValue() {
		o.BatchMessages = defaultBatch
	} else if p.batch == 1 {
		o.BatchMessages = 0
	}
	return c.NewProducer(ctx, o)
}

// sendAll stops at the first failure. It returns when all that was sent has an answer.
func (p *production) sendAll(ctx context.Context, producer *client.Producer, next source, o *outcome) error {
	sending, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if p.lines {
		next = p.linesOf(interruptible(sending, p.In))
	}
	if p.lines && p.Interactive {
		p.Err.Line("Each line is a message. Ctrl-D ends.")
	} else {
		defer p.Err.Progress(func() string { return barOf(p.In) + units.Plural(p.receipts.count(), "message") + " acknowledged" })()
	}
	var err error
	for number := int64(1); err == nil; number++ {
		var text []byte
		if text, err = next(); errors.Is(err, io.EOF) {
			err = nil
			break
		}
		if err = cmp.Or(err, context.Cause(sending)); err == nil && p.lines && !p.raw && p.isBlank(text) {
			o.EmptyLines++
		} else if err == nil {
			err = p.send(sending, producer, text, func(id client.MessageID, err error) {
				p.receipts.add(number, id, err)
				if err != nil {
					stop(err)
				}
			})
		}
		if err != nil {
			o.FirstUnsent = number
		}
	}
	// Flush ends by the send timeout at the latest. Whatever it and Close fail with has reached the receipts.
	_ = finish(ctx, p.Timeout+time.Second, producer.Flush)
	_ = finish(ctx, closeTimeout, producer.Close)
	if err != nil && sending.Err() == nil {
		err = fmt.Errorf("%s %d: %w", p.unit(), o.FirstUnsent, err)
	}
	return cmp.Or(p.receipts.fill(o), err)
}

func (p *production) linesOf(in *bufio.Reader) source {
	if p.raw {
		return fromRawLines(in)
	}
	return fromTextLines(in, p.encoding.Charset)
}

func (p *production) unit() string {
	if p.lines {
		return "line"
	}
	return "message"
}

func (p *production) send(ctx context.Context, producer *client.Producer, text []byte, done func(client.MessageID, error)) error {
	m, err := p.compose(text)
	if err != nil {
		return err
	}
	if p.delay > 0 {
		m.DeliverAt = time.Now().Add(p.delay)
	}
	return producer.SendAsync(ctx, &m, done)
}

func (p *production) report(o outcome, err error) error {
	if err != nil {
		if p.JSON() {
			_ = p.Out.JSON(o)
		}
		if errors.Is(err, context.Canceled) {
			return session.Fail(session.Interrupted, fmt.Errorf("interrupted (%s)", o.losses(p.unit())), "")
		}
		return fmt.Errorf("%w (%s)", err, o.losses(p.unit()))
	}
	return p.Show(o, func() {
		skipped := ""
		if o.EmptyLines > 0 {
			skipped = ", and left out " + units.Plural(o.EmptyLines, "empty line")
		}
		p.Out.Line("Sent %s to %s%s.", units.Plural(o.Acknowledged, "message"), session.Short(o.Topic), skipped)
	})
}
