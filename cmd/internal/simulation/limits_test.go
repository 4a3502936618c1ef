//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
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

// meetRates sends its records one at a time, because a whole batch may pass at once. A tenant may be ahead by a second's worth, and
// a broker takes a moment to get its share.
func (w *limited) meetRates() {
	const rate, records, slack = 4, 40, 4 * time.Second
	defer w.begin("publish and consume %d records at %d a second", records, rate)()
	w.truncate()
	began := time.Now()
	defer w.limit(w.namespace.Tenant, policy.PublishMessages, rate)()
	defer w.limit(w.namespace.Tenant, policy.DispatchMessages, rate)()
	value := fmt.Sprint("row", began.UnixMilli(), "-")
	for _, operation := range []struct {
		doors   []func(*application, naming.TopicName) session
		values  []int
		reached path
	}{
		{[]func(*application, naming.TopicName) session{openKafkaProducer, openPulsarProducer, openRESTProducer}, numbers(records), reachedPublishRate},
		{[]func(*application, naming.TopicName) session{doors[1].open, doors[2].open, openPulsarReader}, []int{records - 1}, reachedDispatchRate},
	} {
		started, door := time.Now(), w.random.IntN(len(operation.doors))
		w.note("%s, by door %d", operation.reached, door)
		w.retry(func(ctx context.Context) (err error) {
			s := operation.doors[door](w.newApplication(pick(w.actor, w.zones...)), w.topic.Name)
			defer s.close()
			for ; len(operation.values) > 0; operation.values = operation.values[1:] {
				if err := s.use(ctx, fmt.Sprint(value, operation.values[0])); err != nil {
					return err
				}
			}
			return nil
		})
		if !w.quietSince(began) {
			continue
		}
		if took := time.Since(started); took < records*time.Second/rate-slack {
			w.Fatalf("%d records take %v at a limit of %d a second", records, took, rate)
		}
		w.reach(operation.reached)
	}
}

func numbers(n int) (all []int) {
	for i := range n {
		all = append(all, i)
	}
	return all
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
