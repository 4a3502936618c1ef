//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/acl"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/pulsarpb"
)

var (
	reachedPublishRate  = newPath("limits: a rate holds a producer back")
	reachedDispatchRate = newPath("limits: a rate holds a consumer back")
	reachedFull         = newPath("limits: a full tenant is refused, and gets free")
	reachedPartitions   = newPath("limits: a partition too many is refused")
)

// limited is a tenant that runs into its limits. Each must hold, and must let go when it is lifted.
type limited struct {
	*actor
	namespace naming.NamespaceName
	topic     adminclient.Topic
}

func newLimited(s *run) *limited {
	w := &limited{actor: s.newActor("limited"), namespace: naming.NamespaceName{Tenant: "bulk", Namespace: "loads"}}
	w.topic = adminclient.Topic{Name: sure(naming.ParseTopicName("bulk/loads/rows")), Partitions: 1}
	w.createNamespace(w.namespace)
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		_, err := c.CreateKafkaTopic(ctx, w.topic, nil)
		return err
	}, http.StatusConflict)
	return w
}

func (w *limited) work(ctx context.Context) {
	for jobs.Pause(ctx, w.between(10*time.Second, 2*time.Minute)) == nil {
		pick(w.actor, w.meetRates, w.meetRates, w.meetStoredBytes, w.meetPartitions)()
	}
}

func (w *limited) finish() { pick(w.actor, w.meetRates, w.meetStoredBytes)() }

// limit returns what lifts the limit.
func (a *actor) limit(tenant string, resource policy.Resource, to int64) (lift func()) {
	change := func(to *int64) {
		a.administerOnce(func(ctx context.Context, c *adminclient.Client) error {
			return c.ChangeTenantLimits(ctx, tenant, policy.LimitChanges{resource: to})
		})
	}
	change(&to)
	time.Sleep(2 * time.Second) // the brokers agree on their shares
	return func() { change(nil) }
}

func (w *limited) truncate() {
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.TruncateTopic(ctx, w.topic.Name) })
}

const limitedRate, limitedRecords = 4, 40

// meetRates sends its records one at a time, because a whole batch may pass at once. The reader waits for the last of them.
func (w *limited) meetRates() {
	defer w.begin("publish and consume %d records at %d a second", limitedRecords, limitedRate)()
	w.truncate()
	began := time.Now()
	defer w.limit(w.namespace.Tenant, policy.PublishMessages, limitedRate)()
	defer w.limit(w.namespace.Tenant, policy.DispatchMessages, limitedRate)()
	var values []string
	for i := range limitedRecords {
		values = append(values, fmt.Sprint("row", began.UnixMilli(), "-", i))
	}
	if w.isHeldBack(acl.Write, values, began) {
		w.reach(reachedPublishRate)
	}
	if w.isHeldBack(acl.Read, values[len(values)-1:], began) {
		w.reach(reachedDispatchRate)
	}
}

// isHeldBack passes values through any door, and fails if that is too fast. It returns false if a fault since began allows no verdict.
func (w *limited) isHeldBack(operation acl.Operation, values []string, began time.Time) bool {
	const slack = 4 * time.Second // a tenant may be ahead by a second's worth, and a broker takes a moment to get its share
	door := pick(w.actor, slices.DeleteFunc(slices.Clone(doors), func(d *door) bool { return d.operation != operation || d == browser })...)
	w.note("through %s", door.name)
	started := time.Now()
	w.retry(func(ctx context.Context) error {
		s := door.open(w.newApplication(pick(w.actor, w.zones...)), w.topic.Name)
		defer s.close()
		for ; len(values) > 0; values = values[1:] {
			if err := s.use(ctx, values[0]); err != nil {
				return err
			}
		}
		return nil
	})
	took, quiet := time.Since(started), w.quietSince(began)
	if quiet && took < limitedRecords*time.Second/limitedRate-slack {
		w.Fatalf("%d records take %v through %s, at a limit of %d a second", limitedRecords, took, door.name, limitedRate)
	}
	return quiet
}

// send makes one attempt with a new client.
func (w *limited) send(ctx context.Context, value []byte) error {
	app := w.newApplication(pick(w.actor, w.zones...))
	if w.oneIn(2) {
		c := app.kafka(kgo.DefaultProduceTopic(kafkaName(w.topic.Name)), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer c.Close()
		return c.ProduceSync(ctx, kgo.SliceRecord(value)).FirstErr()
	}
	s := openPulsarProducer(app, w.topic.Name)
	defer s.close()
	return s.use(ctx, string(value))
}

// meetStoredBytes sends once a second. The limit may be exceeded by what is published in four.
func (w *limited) meetStoredBytes() {
	const size, limit, most = 10_000, 5, 5 + 5
	defer w.begin("store more than %d bytes", size*limit)()
	w.truncate()
	began := time.Now()
	defer w.limit(w.namespace.Tenant, policy.StoredBytes, size*limit)()
	for stored := 0; ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		err := w.send(ctx, make([]byte, size))
		cancel()
		if errors.Is(err, kerr.PolicyViolation) || client.HasCode(err, pulsarpb.ServerError_ProducerBlockedQuotaExceededException) {
			break
		}
		if err == nil {
			stored++
		}
		if stored > most && w.quietSince(began) {
			w.Fatalf("the tenant has stored %d bytes at a limit of %d", stored*size, size*limit)
		}
	}
	w.truncate()
	w.retry(func(ctx context.Context) error { return w.send(ctx, []byte("free again")) })
	w.reach(reachedFull)
}

// meetPartitions holds in any cluster: this limit is exact.
func (w *limited) meetPartitions() {
	defer w.begin("create more than 4 partitions")()
	defer w.limit(w.namespace.Tenant, policy.Partitions, 4)()
	fits := adminclient.Topic{Name: w.topic.Name.WithLocal("fits"), Partitions: 3}
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.CreateTopic(ctx, fits) }, http.StatusConflict)
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error {
		err := c.CreateTopic(ctx, adminclient.Topic{Name: w.topic.Name.WithLocal("too-many"), Partitions: 1})
		if err == nil {
			w.Fatalf("the tenant has 5 partitions at a limit of 4")
		}
		return err
	}, http.StatusPreconditionFailed)
	w.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.DeleteTopic(ctx, fits, true) }, http.StatusNotFound)
	w.reach(reachedPartitions)
}
