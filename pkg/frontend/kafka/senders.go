package kafka

import (
	"cmp"
	"errors"
	"sync"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/messaging/topic"
	"geminga/pkg/security/authz"
)

// sender is the producer that a connection has on one partition. All of the client's producer ids share it.
type sender struct {
	ingress.Sender
	key partitionKey
	id  uint64

	refused  map[int64]refusedBatch        // by producer id; see keepOrder
	validate func(kafkabatch.Record) error // see validatorOf
}

// produceState is what a connection keeps for Produce. Loop-owned.
type produceState struct {
	byName    map[string]map[int32]*sender
	byTopicID map[string]map[int32]*sender // those that were opened by the id of their topic
	byID      map[uint64]*sender
	failed    map[partitionKey]error // could not be opened for the present request
	grants    int64                  // Authorizer.GrantChanges when the senders were last checked
	allowedID string                 // a transactional id that the role has been found to have since then

	// A request that a publish rate has held back goes on where it was.
	answer *answer
	number uint64
	done   int // partitions

	checked []checkedBatch // for each partition of the present request
	slots   []int          // where each partition of the present request is in its answer
	meta    entryformat.Metadata

	spareTokens []*sentBatch
}

func (st *produceState) newToken() *sentBatch {
	n := len(st.spareTokens)
	if n == 0 {
		return &sentBatch{}
	}
	token := st.spareTokens[n-1]
	st.spareTokens = st.spareTokens[:n-1]
	return token
}

// senderOf takes what produceRequest.topicIn has read, and returns nil if the partition has no producer.
func (st *produceState) senderOf(p *produceRequest, topic []byte, index int32) *sender {
	if p.byID() {
		return st.byTopicID[string(topic)][index]
	}
	return st.byName[string(topic)][index]
}

// placeOf returns the map that has the senders of a topic, and its key there.
func (st *produceState) placeOf(t topicRef) (map[string]map[int32]*sender, string) {
	if t.byID {
		return st.byTopicID, string(t.id[:])
	}
	return st.byName, t.name
}

// openSenders opens producers, and then has the request handled again.
func (c *conn) openSenders(keys []partitionKey) {
	st, opened, errs := &c.produce, make([]*sender, len(keys)), make([]error, len(keys))
	limit := ingress.CheckCount(len(st.byID)+len(keys)-1, c.front.core.Options.Limits.Producers)
	c.pause()
	c.aside(func() {
		if limit != nil {
			return
		}
		c.openPartitions(c.ctx, keys, authz.Produce, func(i int, p openPartition, err error) {
			if err == nil {
				opened[i], err = c.openSender(keys[i], p)
			}
			errs[i] = err
		})
	}, func() {
		if st.byID == nil {
			st.byName, st.byTopicID = map[string]map[int32]*sender{}, map[string]map[int32]*sender{}
			st.byID, st.failed = map[uint64]*sender{}, map[partitionKey]error{}
		}
		for i, s := range opened {
			if s == nil {
				c.refused(keys[i], cmp.Or(limit, errs[i]))
			} else {
				c.addSender(s)
			}
		}
	})
}

func (c *conn) addSender(s *sender) {
	byTopic, key := c.produce.placeOf(s.key.topic)
	if byTopic[key] == nil {
		byTopic[key] = map[int32]*sender{}
	}
	byTopic[key][s.key.index], c.produce.byID[s.id] = s, s
	if c.IsClosed {
		c.closeSender(s)
	}
}

func (c *conn) refused(key partitionKey, err error) {
	c.produce.failed[key] = err
	if !retriable(codeOf(err)) || errors.Is(err, topic.ErrImporting) {
		c.Warn(ingress.KindNotAdmitted, "Kafka producer refused", "client", c.clientID, "topic",
			c.front.describeForLog(key.topic), "reason", err)
	}
}

// openSender blocks.
func (c *conn) openSender(key partitionKey, p openPartition) (*sender, error) {
	s, answered := &sender{key: key, id: c.front.producerIDs.Add(1)}, make(chan error, 1)
	s.Producer = c.front.core.Topics.OpenProducer(&serving.ProducerRequest{
		ProducerRequest: topic.ProducerRequest{
			ID: s.id, Kafka: true, Sink: &c.inbox, Address: c.Remote, ClientVersion: cmp.Or(c.software, "Kafka"),
			Role: c.login.identity.Role, Metadata: map[string]string{"client.id": c.clientID},
		},
		Topic: p.loaded.Name, Client: c, Identity: c.login.identity,
	}, func(err error) { answered <- err })
	if err := <-answered; err != nil {
		return nil, err
	}
	return s, nil
}

func (c *conn) closeSender(s *sender) {
	st := &c.produce
	delete(st.byID, s.id)
	byTopic, key := st.placeOf(s.key.topic)
	delete(byTopic[key], s.key.index)
	if len(byTopic[key]) == 0 {
		delete(byTopic, key)
	}
	c.CloseSender(&s.Sender, nil)
}

// closeRevoked closes the producers that the role may not have any more.
func (c *conn) closeRevoked() {
	a := c.front.core.Catalog.Authorizer
	if !a.Authorizes() {
		return
	}
	changes, known := a.GrantChanges()
	if changes == c.produce.grants || !known {
		return
	}
	c.produce.grants, c.produce.allowedID = changes, ""
	for _, s := range c.produce.byID {
		if !c.may(authz.OnTopic(authz.Produce, s.Loaded.Name, "")) {
			c.closeSender(s)
		}
	}
}

// mayUseTransactionalID stops a producer at once when an ACL is revoked. Whose the producer id is, its coordinator checks.
func (c *conn) mayUseTransactionalID(id []byte) bool {
	if len(id) > 0 && string(id) == c.produce.allowedID {
		return true
	}
	if !c.may(authz.Request{Need: authz.UseTransactionalID, Name: string(id)}) {
		return false
	}
	c.produce.allowedID = string(id)
	return true
}

// inbox is a connection as topics see it. It gathers their receipts, and is posted to the loop once for any number of them.
type inbox struct {
	c     *conn
	taken []topic.Receipt
	mu    struct {
		sync.Mutex
		receipts []topic.Receipt
		posted   bool
	}
}

// Receipts implements topic.Sink.
func (in *inbox) Receipts(rs []topic.Receipt) {
	in.mu.Lock()
	in.mu.receipts = append(in.mu.receipts, rs...)
	post := !in.mu.posted
	in.mu.posted = true
	in.mu.Unlock()
	if post {
		in.c.IO.Loop().Post(in)
	}
}

// Run fills in the answers, on the loop.
func (in *inbox) Run() {
	in.mu.Lock()
	in.taken, in.mu.receipts, in.mu.posted = in.mu.receipts, in.taken[:0], false
	in.mu.Unlock()
	var bytes int64
	for i := range in.taken {
		bytes += int64(in.taken[i].Size)
		in.c.received(&in.taken[i])
	}
	in.c.Answered(len(in.taken), bytes)
	clear(in.taken)
	in.c.writeAnswers()
}

// CloseProducer implements topic.Sink. The next request opens the partition again, or learns that it has moved.
func (in *inbox) CloseProducer(id uint64) {
	in.c.Post(func() {
		if s := in.c.produce.byID[id]; s != nil {
			in.c.closeSender(s)
		}
	})
}
