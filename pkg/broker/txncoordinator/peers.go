package txncoordinator

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/recordcodec"
	"geminga/pkg/transactions/txn"
)

const (
	// maxBatchBytes keeps a batch in base64 below the limit of the admin API's bodies.
	maxBatchBytes = 32 << 10
	// Calls to a broker gather while batchesInFlight are under way, but a batch counts only for so long: it may have a slow call.
	batchesInFlight = 4
	batchPatience   = 10 * time.Millisecond
	maxKnownOwners  = 100_000
)

var errNoWebURL = errors.New("the broker has no HTTP address of the kind that brokerClientTlsEnabled asks for")

// peers sends calls to other brokers.
type peers struct {
	life    context.Context
	lookups *ownership.Lookups
	client  *http.Client
	tls     bool
	mu      struct {
		sync.Mutex
		owners map[naming.TopicName]string // URLs; a call that fails removes its entry
		queues map[string]*queue           // by URL, while a batch is under way
	}
}

type queue struct {
	waiting []*outgoing
	senders int
}

type outgoing struct {
	encoded []byte
	done    chan result[txn.Answer]
}

func (ps *peers) setUp(env Env, client *http.Client) {
	ps.life, ps.lookups, ps.client, ps.tls = env.Life.Context, env.Owners.Lookups, cmp.Or(client, http.DefaultClient), env.PeerTLS
	ps.mu.owners, ps.mu.queues = map[naming.TopicName]string{}, map[string]*queue{}
}

// find returns the URL of a topic's owner, or "" for this broker.
func (ps *peers) find(ctx context.Context, name naming.TopicName) (string, error) {
	if _, isLocal := ps.lookups.LocateIfHere(name); isLocal {
		return "", nil
	}
	ps.mu.Lock()
	url := ps.mu.owners[name]
	ps.mu.Unlock()
	if url != "" {
		return url, nil
	}
	at, err := ps.lookups.Locate(ctx, name, false)
	if err != nil || at.Here {
		return "", err
	}
	if url = at.Web().For(ps.tls); url == "" {
		return "", fmt.Errorf("%s: %w", at.Service().Any(), errNoWebURL)
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if len(ps.mu.owners) >= maxKnownOwners {
		clear(ps.mu.owners)
	}
	ps.mu.owners[name] = url
	return url, nil
}

func (ps *peers) forget(name naming.TopicName) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.mu.owners, name)
}

func (ps *peers) send(ctx context.Context, url string, c *call) (txn.Answer, error) {
	var f recordcodec.Codec
	c.fields(&f)
	out := &outgoing{f.B, make(chan result[txn.Answer], 1)}
	ps.mu.Lock()
	q := ps.mu.queues[url]
	if q == nil {
		q = &queue{}
		ps.mu.queues[url] = q
	}
	q.waiting = append(q.waiting, out)
	if q.senders < batchesInFlight {
		q.senders++
		go ps.drain(url, q)
	}
	ps.mu.Unlock()
	select {
	case r := <-out.done:
		return r.value, r.err
	case <-ctx.Done():
		return txn.Answer{}, context.Cause(ctx)
	}
}

// drain sends batches until nothing waits. If one takes long, another goroutine goes on in its place.
func (ps *peers) drain(url string, q *queue) {
	for batch := ps.take(url, q); len(batch) > 0; batch = ps.take(url, q) {
		relief := time.AfterFunc(batchPatience, func() { ps.drain(url, q) })
		err := ps.post(url, batch)
		for _, out := range batch {
			if out != nil {
				out.done <- result[txn.Answer]{err: err}
			}
		}
		if !relief.Stop() {
			return
		}
	}
}

// take returns the next batch. If there is none, its caller is no longer a sender.
func (ps *peers) take(url string, q *queue) []*outgoing {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	n := 0
	for size := 0; n < len(q.waiting) && (n == 0 || size+len(q.waiting[n].encoded) < maxBatchBytes); n++ {
		size += len(q.waiting[n].encoded) + 4
	}
	batch := q.waiting[:n:n]
	q.waiting = q.waiting[n:]
	if n == 0 {
		q.senders--
		if q.senders == 0 {
			delete(ps.mu.queues, url)
		}
	}
	return batch
}

// post sets each call that it has answered to nil. Its error is for the others.
func (ps *peers) post(url string, batch []*outgoing) error {
	encoded := make([][]byte, len(batch))
	for i, out := range batch {
		encoded[i] = out.encoded
	}
	body, err := json.Marshal(encoded)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ps.life, callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+CallsPath, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := ps.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 1000))
		return fmt.Errorf("%s: %s", resp.Status, reason)
	}
	return passReplies(bufio.NewReaderSize(resp.Body, 512), batch)
}

// passReplies reads to the end, so that the connection is kept.
func passReplies(from *bufio.Reader, batch []*outgoing) error {
	for {
		r, err := readReply(from)
		if err != nil {
			return err
		}
		if r.index < 0 || r.index >= len(batch) || batch[r.index] == nil {
			return ErrBadCall
		}
		if r.failure != "" {
			err = errors.New(r.failure)
		}
		batch[r.index].done <- result[txn.Answer]{r.Answer, err}
		batch[r.index] = nil
	}
}
