package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
)

// ErrUnreachable says that a request has got no answer.
var ErrUnreachable = errors.New("no answer")

const clientID = "geminga-migrate"

// lastByName is the last version of OffsetFetch and OffsetCommit that needs neither topic ids nor a member.
const lastByName = 8

// Client has connections of its own. Offsets, Fetch, Import and Produce are for one goroutine at a time.
type Client struct {
	name    string // of the cluster, for errors
	conns   *kgo.Client
	admin   *kadm.Client
	leaders map[string][]int32 // by topic; one is forgotten after an error

	compressors map[kafkabatch.Codec]kgo.Compressor
}

// New connects to nothing yet. The caller closes the client.
func New(name string, c Config) (*Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), kafkaimport.MaxVersion)
	versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), lastByName)
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), lastByName)
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...), kgo.ClientID(clientID), kgo.MaxVersions(versions), kgo.DisableClientMetrics(),
		kgo.RequestRetries(2 + len(c.Brokers)), kgo.RequestTimeoutOverhead(time.Minute), kgo.ConnIdleTimeout(time.Minute),
		kgo.MetadataMinAge(10 * time.Millisecond), // the least allowed; kadm answers from the cache for this long
	}
	if c.TLS != nil {
		options = append(options, kgo.DialTLSConfig(c.TLS))
	}
	if c.SASL != nil {
		options = append(options, kgo.SASL(c.SASL))
	}
	conns, err := kgo.NewClient(options...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &Client{
		name: name, conns: conns, admin: kadm.NewClient(conns),
		leaders: map[string][]int32{}, compressors: map[kafkabatch.Codec]kgo.Compressor{},
	}, nil
}

// Close ends the connections.
func (c *Client) Close() { c.conns.Close() }

// Retryable reports that a request which has failed may succeed when it is sent again.
func Retryable(err error) bool { return errors.Is(err, ErrUnreachable) || kerr.IsRetriable(err) }

// Denied reports that the credentials are wrong, or lack a permission.
func Denied(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed)
}

func ask[R kmsg.Response](ctx context.Context, c *Client, to kmsg.Requestor, req kmsg.Request) (answer R, _ error) {
	resp, err := to.Request(ctx, req)
	if err != nil {
		return answer, c.failed(kmsg.NameForKey(req.Key()), err)
	}
	return resp.(R), nil
}

// failed names the request and the cluster in an error. An error without a code from Kafka means that no answer came.
func (c *Client) failed(what string, err error) error {
	if _, refused := errors.AsType[*kerr.Error](err); refused {
		return fmt.Errorf("%s on %s: %w", what, c.name, err)
	}
	if err != nil {
		return fmt.Errorf("%w from %s to %s: %w", ErrUnreachable, c.name, what, err)
	}
	return nil
}

// refusedWith is refused for a result of kadm.
func (c *Client) refusedWith(what string, err error, message string) error {
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return c.refused(what, known.Code, &message)
	}
	return c.failed(what, err)
}

// refusal is an error code with the broker's own words, which say more than the code's description.
type refusal struct {
	code *kerr.Error
	text string
}

func (r refusal) Error() string { return r.text }

func (r refusal) Unwrap() error { return r.code }

// refused returns nil for the code 0.
func (c *Client) refused(what any, code int16, message *string) error {
	known := kerr.TypedErrorForCode(code)
	switch {
	case known == nil:
		return nil
	case message == nil || *message == "":
		message = &known.Message
	}
	return refusal{known, fmt.Sprintf("%v on %s: %s", what, c.name, *message)}
}
