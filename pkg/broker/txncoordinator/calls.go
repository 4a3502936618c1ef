package txncoordinator

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/recordcodec"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// CallsPath is where brokers post batches of calls to each other.
//
// The body is a JSON list of calls, each in base64, because names need not be UTF-8. The answers come in any order, each as soon
// as it is known, so that a topic which is slow delays no other: its length as a uvarint, then its fields.
const CallsPath = "/admin/geminga/v1/transactions/calls"

const (
	callTimeout    = 10 * time.Second
	maxAnswerBytes = 64 << 10
)

// ErrBadCall refuses a batch that cannot be read, such as one of a newer build.
var ErrBadCall = errors.New("the calls of transactions cannot be read")

const (
	verifyCall uint8 = iota + 1
	endCall
	abortCall // of an administrator, for a producer
)

// call is a participant's question to a coordinator, or a coordinator's decision for a participant.
type call struct {
	kind        uint8
	participant txnstate.Participant
	id          txn.ID
	producer    txn.Producer
	commit, add bool
	repeats     bool
	role        string
}

func (c *call) fields(f *recordcodec.Codec) {
	recordcodec.Number(f, &c.kind)
	c.participant.Fields(f)
	idFields(f, &c.id)
	f.Flag(&c.producer.Kafka)
	recordcodec.Number(f, &c.producer.ID)
	recordcodec.Number(f, &c.producer.Epoch)
	if c.kind == verifyCall { // older builds read this flag as commit, which they ignore here
		f.Flag(&c.repeats)
	} else {
		f.Flag(&c.commit)
	}
	f.Flag(&c.add)
	f.Text(&c.role)
}

func idFields(f *recordcodec.Codec, id *txn.ID) {
	recordcodec.Number(f, &id.Most)
	recordcodec.Number(f, &id.Least)
}

func (c *call) coordinator() uint64 {
	if c.id.Least == 0 {
		return uint64(c.kafkaProducer().Coordinator())
	}
	return c.id.Most
}

func (c *call) kafkaProducer() txnstate.Producer {
	return txnstate.Producer{ID: c.producer.ID, Epoch: c.producer.Epoch}
}

func (c *call) tooLong() bool {
	return max(len(c.participant.Topic), len(c.participant.Name), len(c.role)) > txnstate.MaxName
}

// reply answers the call at an index of its batch.
type reply struct {
	index   int
	failure string
	txn.Answer
}

func (r *reply) fields(f *recordcodec.Codec) {
	recordcodec.Number(f, &r.index)
	recordcodec.Number(f, &r.State)
	idFields(f, &r.ID)
	f.Texts(&r.failure, &r.Role, &r.TransactionalID)
	f.Time(&r.Began)
	f.Time(&r.Deadline)
}

func readReply(from *bufio.Reader) (r reply, _ error) {
	size, err := binary.ReadUvarint(from)
	if err != nil {
		return r, err
	}
	if size > maxAnswerBytes {
		return r, ErrBadCall
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(from, b); err != nil {
		return r, err
	}
	f := recordcodec.Reader(b)
	r.fields(&f)
	if f.Bad() {
		return r, ErrBadCall
	}
	return r, nil
}

// route runs a call on the owner of a topic.
func (s *Service) route(ctx context.Context, topic string, c *call) (txn.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	name, err := naming.ParseTopicName(topic)
	if err != nil {
		return txn.Answer{}, err
	}
	switch to, err := s.peers.find(ctx, name); {
	case err != nil:
		return txn.Answer{}, err
	case to == "":
		return s.runHere(ctx, c)
	default:
		a, err := s.peers.send(ctx, to, c)
		if err != nil {
			s.peers.forget(name)
			return a, fmt.Errorf("%s: %w", to, err)
		}
		return a, nil
	}
}

func (s *Service) runHere(ctx context.Context, c *call) (txn.Answer, error) {
	switch c.kind {
	case endCall:
		return txn.Answer{}, s.endHere(ctx, c)
	case abortCall:
		return s.abortHere(ctx, c)
	default:
		return s.verifyHere(ctx, c)
	}
}

// ServeCalls answers a request to CallsPath, whose sender must be a superuser. If it returns an error, it has written nothing.
func (s *Service) ServeCalls(w http.ResponseWriter, r *http.Request) error {
	calls, err := readCalls(r.Body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	replies := make(chan reply, len(calls))
	for i := range calls {
		go func() {
			a, err := s.runHere(ctx, &calls[i])
			out := reply{index: i, Answer: a}
			if err != nil {
				out.failure = fmt.Sprintf("%.1000s", err)
			}
			replies <- out
		}()
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	flusher := http.NewResponseController(w)
	for left := len(calls); left > 0; left-- {
		var f recordcodec.Codec
		out := <-replies
		out.fields(&f)
		_, _ = w.Write(append(binary.AppendUvarint(nil, uint64(len(f.B))), f.B...)) // the caller repeats what it does not get
		if left > 1 && len(replies) == 0 {
			_ = flusher.Flush()
		}
	}
	return nil
}

func readCalls(body io.Reader) ([]call, error) {
	var encoded [][]byte
	if err := json.NewDecoder(body).Decode(&encoded); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadCall, err)
	}
	calls := make([]call, len(encoded))
	for i, b := range encoded {
		f, c := recordcodec.Reader(b), &calls[i]
		c.fields(&f)
		if f.Bad() || c.kind < verifyCall || c.kind > abortCall {
			return nil, fmt.Errorf("%w: call %d", ErrBadCall, i)
		}
	}
	return calls, nil
}
