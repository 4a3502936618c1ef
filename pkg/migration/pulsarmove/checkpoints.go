package pulsarmove

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration/verification"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

// The checkpoints of a comparison are messages of a topic beside the journal, which has no room for one of each partition. The
// topic is deleted when the comparison has run to its end, so only an interrupted one is ever trusted.
const (
	checkpointVersion = 1
	// checkpointsLast is how long an interrupted comparison can be taken up again.
	checkpointsLast = 24 * time.Hour
	// cleanUpTimeout bounds what a job still does after it has been interrupted.
	cleanUpTimeout = 10 * time.Second
)

// storedCheckpoint is a message of that topic.
type storedCheckpoint struct {
	Version   int       `json:"version"`
	Partition string    `json:"partition"`
	Began     time.Time `json:"began"` // when its first entry was compared
	verification.Checkpoint
}

// checkpoints are the newest of each partition. They are safe for concurrent use.
type checkpoints struct {
	mu      sync.Mutex
	all     map[string]storedCheckpoint
	unsaved map[string]bool
}

func newCheckpoints() *checkpoints {
	return &checkpoints{all: map[string]storedCheckpoint{}, unsaved: map[string]bool{}}
}

// find returns where the comparison of a partition begins.
func (c *checkpoints) find(name naming.TopicName, p *verification.Partition) verification.Checkpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, ok := c.all[name.String()]; ok && time.Since(s.Began) < checkpointsLast && s.Holds(p) {
		return s.Checkpoint
	}
	delete(c.all, name.String())
	return verification.Start()
}

// note ignores nil.
func (c *checkpoints) note(name naming.TopicName, reached *verification.Checkpoint) {
	if reached == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.all[name.String()]
	if !ok {
		s = storedCheckpoint{Version: checkpointVersion, Partition: name.String(), Began: time.Now()}
	}
	s.Checkpoint = *reached
	c.all[s.Partition], c.unsaved[s.Partition] = s, true
}

// load ignores a message that this version cannot read. Its partition is then compared from the start.
func (c *checkpoints) load(message []byte) {
	var s storedCheckpoint
	if json.Unmarshal(message, &s) != nil || s.Version != checkpointVersion {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all[s.Partition] = s
}

// takeUnsaved returns the messages for those that have changed.
func (c *checkpoints) takeUnsaved() (messages [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.unsaved {
		if s, ok := c.all[name]; ok {
			text, _ := json.Marshal(s) // of numbers and texts
			messages = append(messages, text)
		}
	}
	clear(c.unsaved)
	return messages
}

func (vf *verifier) checkpointTopic() adminclient.Topic {
	name, _ := naming.ParseTopicName(JournalNamespace + "/verify-" + vf.pulsar.name) // a cluster's name is valid there
	return adminclient.Topic{Name: name}
}

// withStoredCheckpoints runs a comparison. Checkpoints that cannot be read or stored cost only time, so that is no error.
func (vf *verifier) withStoredCheckpoints(ctx context.Context, compare func() error) error {
	store := &checkpointStore{verifier: vf}
	store.load(ctx)
	compared := make(chan struct{})
	var saving sync.WaitGroup
	saving.Go(func() {
		for {
			select {
			case <-time.After(max(vf.opts.Pause, time.Second)):
				store.save(ctx)
			case <-compared:
				return
			}
		}
	})
	err := compare()
	close(compared)
	saving.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
	defer cancel()
	if err != nil {
		store.save(last)
	}
	if store.producer != nil {
		_ = store.producer.Close(last)
	}
	if err != nil || !store.exists {
		return err
	}
	return vf.deleteCheckpoints(ctx)
}

func (vf *verifier) deleteCheckpoints(ctx context.Context) error {
	t := vf.checkpointTopic()
	return vf.geminga.failed(t.Name, unless(http.StatusNotFound, vf.geminga.DeleteTopic(ctx, t, true)))
}

// checkpointStore is the topic during one comparison.
type checkpointStore struct {
	verifier *verifier
	exists   bool
	producer *client.Producer
}

func (s *checkpointStore) load(ctx context.Context) {
	geminga, name := s.verifier.geminga, s.verifier.checkpointTopic().Name
	stats, err := geminga.InternalStats(ctx, name)
	s.exists = !adminclient.IsNotFound(err)
	_ = geminga.read(ctx, reading{name: name, entries: stats.Entries, visit: func(e *client.Entry) (bool, error) {
		s.verifier.checkpoints.load(e.Section.Body)
		return true, nil
	}})
}

func (s *checkpointStore) save(ctx context.Context) {
	if ctx.Err() != nil || s.producer == nil && s.open(ctx) != nil {
		return
	}
	for _, message := range s.verifier.checkpoints.takeUnsaved() {
		_ = s.producer.SendAsync(ctx, &client.Outgoing{Payload: message}, func(client.MessageID, error) {})
	}
	_ = s.producer.Flush(ctx)
}

// open gives the topic a subscription, which keeps its messages.
func (s *checkpointStore) open(ctx context.Context) error {
	geminga, t := s.verifier.geminga, s.verifier.checkpointTopic()
	s.exists = true
	if err := unless(http.StatusConflict, geminga.CreateTopic(ctx, t)); err != nil {
		return err
	}
	if err := unless(http.StatusConflict, geminga.CreateSubscriptionAtStart(ctx, t.Name, holdName, nil)); err != nil {
		return err
	}
	brokers, err := geminga.brokers(ctx, t.Name)
	if err == nil {
		s.producer, err = brokers.NewProducer(ctx, client.ProducerOptions{Topic: t.Name.String()})
	}
	return err
}
