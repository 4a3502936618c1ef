package messages

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/client"
	"geminga/pkg/messaging/schemacodec"
	"geminga/pkg/sys/textfile"
	"geminga/rpc/pulsarpb"
)

const defaultBatch = 500

// production is one run of produce.
type production struct {
	*session.Session
	key, keySeparator, file, compression string
	properties                           []string
	delay                                time.Duration
	batch                                uint16
	raw                                  bool

	template client.Outgoing
	codec    *schemacodec.Codec // nil: bytes
	lines    bool               // the input is standard input's lines
	receipts receipts
}

// Produce returns the command that sends messages.
func Produce(s *session.Session) *cobra.Command {
	p := &production{Session: s, compression: "none"}
	cmd := s.Command("produce TOPIC [MESSAGE...]", "Send messages: the arguments, or each line of standard input", p.run)
	cmd.Long = "Sends each argument as a message, or without one each line of standard input that is not empty.\n" +
		"If the topic has a schema, a message is written as JSON and is encoded by it.\n" +
		"It succeeds only when every message is acknowledged. Otherwise it stops, and says which lines were not."
	cmd.Example = "  geminga produce greetings hello\n" +
		"  geminga produce orders --key 17 --property source=shop '{\"id\":17}'\n" +
		"  geminga produce prices --key-separator = <prices.txt"
	f := cmd.Flags()
	f.StringVarP(&p.key, "key", "k", "", "the `KEY` of all messages")
	f.StringVarP(&p.keySeparator, "key-separator", "K", "", "each message begins with its key and this `TEXT`; \\t is a tab")
	f.StringArrayVarP(&p.properties, "property", "p", nil, "a property of all messages, as `NAME=VALUE`; can be repeated")
	f.StringVar(&p.file, "file", "", "send all of this `FILE`, or with - all of standard input, as one message")
	f.BoolVar(&p.raw, "raw", false, "send bytes as they are: use no schema, and keep empty lines, carriage returns and byte order marks")
	f.Var(session.Duration(&p.delay), "delay", "shared subscriptions get the messages after this `DURATION`")
	f.Uint16Var(&p.batch, "batch", 0, "the most `MESSAGES` in a batch (default 500 for lines without keys of their own, else 1)")
	f.Var(session.Choice(&p.compression, "none", "lz4", "zlib", "zstd", "snappy"), "compression", "the `CODEC`: none, lz4, zlib, zstd or snappy")
	session.CompleteWith(cmd, "compression", "none", "lz4", "zlib", "zstd", "snappy")
	return cmd
}

func (p *production) checkFlags(texts []string) error {
	switch {
	case p.key != "" && p.keySeparator != "":
		return session.Invalidf("give --key or --key-separator, not both")
	case p.file != "" && len(texts) > 0:
		return session.Invalidf("give --file or messages, not both")
	}
	p.lines, p.template.Properties = p.file == "" && len(texts) == 0, map[string]string{}
	for _, property := range p.properties {
		name, value, ok := strings.Cut(property, "=")
		if !ok || name == "" || !utf8.ValidString(property) {
			return session.Invalidf("the property %q is not NAME=VALUE in UTF-8", property)
		}
		p.template.Properties[name] = value
	}
	if p.key != "" {
		setKey(&p.template, []byte(p.key), false)
	}
	return nil
}

// setKey uses Base64 for bytes, because the protocol's keys are UTF-8.
func setKey(m *client.Outgoing, key []byte, binary bool) {
	if m.Key, m.HasKey, m.KeyBase64 = string(key), true, binary || !utf8.Valid(key); m.KeyBase64 {
		m.Key = base64.StdEncoding.EncodeToString(key)
	}
}

func (p *production) run(ctx context.Context, args []string) error {
	if err := p.checkFlags(args[1:]); err != nil {
		return err
	}
	var texts [][]byte
	for _, arg := range args[1:] {
		texts = append(texts, []byte(arg))
	}
	if p.file != "" {
		text, err := p.ReadFile(ctx, p.file, maxMessage)
		if err != nil {
			return err
		}
		texts = append(texts, text)
	}
	return withTopic(ctx, p.Session, args[0], func(c connection) error {
		producer, err := p.open(ctx, c)
		if err != nil {
			return err
		}
		o := outcome{Topic: c.topic.String()}
		err = p.sendAll(ctx, producer, texts, &o)
		return p.report(o, err)
	})
}

func (p *production) open(ctx context.Context, c connection) (*client.Producer, error) {
	defer p.Err.Progress(func() string { return "Connecting" })()
	o := client.ProducerOptions{Topic: c.topic.String(), SendTimeout: p.Timeout, MaxPending: 10_000,
		Compression: pulsarpb.CompressionType(pulsarpb.CompressionType_value[strings.ToUpper(p.compression)])}
	schema, _, err := c.Schema(ctx, o.Topic, client.LatestSchema)
	if err != nil && !errors.Is(err, client.ErrNoSchema) {
		return nil, err
	}
	// Bytes that are sent raw do not claim to fit the schema.
	if schema != nil && !p.raw {
		if o.Schema = schema; schema.Type != pulsarpb.Schema_None {
			if p.codec, err = codecOf(schema); err != nil {
				return nil, err
			}
		}
	}
	keyInValue := p.codec != nil && p.codec.SeparatesKey()
	if keyInValue && p.key+p.keySeparator != "" {
		return nil, session.Invalidf(`the topic's schema has the key: write messages as {"key":…,"value":…}`)
	}
	// A Key_Shared subscription gives a whole batch to the consumer of one key.
	if o.BatchMessages = int(p.batch); p.batch == 0 && p.lines && p.keySeparator == "" && !keyInValue {
		o.BatchMessages = defaultBatch
	} else if p.batch == 1 {
		o.BatchMessages = 0
	}
	return c.NewProducer(ctx, o)
}

// sendAll stops at the first failure. It returns when all that was sent has an answer.
func (p *production) sendAll(ctx context.Context, producer *client.Producer, texts [][]byte, o *outcome) error {
	sending, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	next := fromList(texts...)
	if p.lines {
		next = fromLines(sending, p.In, p.raw)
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
		if err = cmp.Or(err, context.Cause(sending)); err == nil && p.lines && !p.raw && len(text) == 0 {
			o.EmptyLines++
		} else if err == nil {
			err = p.send(sending, producer, text, func(id client.MessageID, err error) {
				if p.receipts.add(number, id, err); err != nil {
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

func (p *production) unit() string {
	if p.lines {
		return "line"
	}
	return "message"
}

func (p *production) send(ctx context.Context, producer *client.Producer, text []byte, done func(client.MessageID, error)) error {
	m := p.template
	if m.Payload = text; p.keySeparator != "" {
		key, value, ok := bytes.Cut(text, separator(p.keySeparator))
		if !ok {
			return session.Invalidf("it has no %q behind a key", p.keySeparator)
		}
		setKey(&m, key, false)
		m.Payload = value
	}
	// A key without a value is deleted by compaction, whatever the schema.
	if p.codec != nil && (len(m.Payload) > 0 || !m.HasKey) {
		if p.file != "" {
			m.Payload = textfile.Decode(m.Payload)
		}
		encoded, err := p.codec.EncodeText(m.Payload)
		if err != nil {
			return err
		}
		if m.Payload = encoded.Value; p.codec.SeparatesKey() {
			setKey(&m, encoded.Key, true)
		}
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
