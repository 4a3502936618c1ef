package messaging

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"

	"geminga/integration/internal/testkit"
)

// sealer stands in for a cipher. The broker reads no encrypted batch, whatever its key.
type sealer struct{ crypto.MessageCrypto }

func (sealer) Encrypt(_ []string, _ crypto.KeyReader, md crypto.MessageMetadataSupplier, body []byte) ([]byte, error) {
	md.UpsertEncryptionKey(*crypto.NewEncryptionKeyInfo("key", []byte("key"), nil))
	return invert(body), nil
}

func (sealer) Decrypt(_ crypto.MessageMetadataSupplier, body []byte, _ crypto.KeyReader) ([]byte, error) {
	return invert(body), nil
}

func (sealer) AddPublicKeyCipher([]string, crypto.KeyReader) error { return nil }

func invert(b []byte) []byte {
	b = bytes.Clone(b)
	for i := range b {
		b[i] = ^b[i]
	}
	return b
}

// flushOnce publishes the messages with a producer of its own, and waits for their receipts.
func (b *backlogCase) flushOnce(o pulsar.ProducerOptions, messages ...*pulsar.ProducerMessage) {
	b.Helper()
	o.Topic, o.Name, o.BatchingMaxPublishDelay = b.topic, "go", time.Hour
	p := testkit.Must[pulsar.Producer](b.T)(b.client.CreateProducer(o))
	defer p.Close()
	var receipts sync.WaitGroup
	for _, m := range messages {
		receipts.Add(1)
		p.SendAsync(b.ctx, m, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
			if err != nil {
				b.Error(err)
			}
			receipts.Done()
		})
	}
	testkit.AllSucceed(b.T, p.FlushWithCtx(b.ctx))
	receipts.Wait()
}

// numbered returns messages whose payload is their sequence id.
func numbered(key string, ids ...int64) (out []*pulsar.ProducerMessage) {
	for _, id := range ids {
		out = append(out, &pulsar.ProducerMessage{Key: key, Payload: fmt.Append(nil, id), SequenceID: &id})
	}
	return out
}

// The Go client names only the first sequence id of a batch.
func TestBatchesWithGapsAreStored(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t, "brokerDeduplicationEnabled=true")
	base := b.topic
	kinds := map[string]pulsar.ProducerOptions{
		"plain": {}, "lz4": {CompressionType: pulsar.LZ4}, "zlib": {CompressionType: pulsar.ZLib},
		"zstd": {CompressionType: pulsar.ZSTD},
		"encrypted": {
			Encryption: &pulsar.ProducerEncryptionInfo{
				Keys: []string{"key"}, KeyReader: crypto.NewFileKeyReader("", ""), MessageCrypto: sealer{},
			},
		},
	}
	forAll := func(batches ...[]int64) {
		for name, o := range kinds {
			b.topic = base + name
			for _, ids := range batches {
				b.flushOnce(o, numbered("", ids...)...)
			}
		}
	}
	forAll([]int64{10, 20}, []int64{10, 30}, []int64{40, 50}, []int64{10, 30}, []int64{40, 50})
	b.killAndRestart() // the log is replayed
	forAll([]int64{10, 30}, []int64{40, 50}, []int64{30, 60})
	for name := range kinds {
		b.topic = base + name
		b.call("PUT", "/unload", "") // the snapshot is read
	}
	forAll([]int64{40, 50}, []int64{30, 60}, []int64{20, 30})
	for name := range kinds {
		b.topic = base + name
		want := "10 20 10 30 40 50 30 60"
		if name == "encrypted" {
			want += " 20 30" // a batch that is new, and whose ids nobody can read
		}
		b.holds(want)
	}
}

func TestKeyBasedBatchesAreStored(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t, "brokerDeduplicationEnabled=true")
	o := pulsar.ProducerOptions{BatcherBuilderType: pulsar.KeyBasedBatchBuilder}
	b.flushOnce(o, numbered("a", 1)...)
	// Of the flush b:2 a:3 b:4, only the batch of b arrives before the application ends. It starts again from the beginning.
	b.flushOnce(o, numbered("b", 2, 4)...)
	for range 2 {
		b.flushOnce(o, numbered("a", 1)[0], numbered("b", 2)[0], numbered("a", 3)[0], numbered("b", 4)[0])
	}
	b.holds("1 2 4 1 3")
}

// The Go client sends a message with a delivery time or with clusters at once, ahead of the batch that it is filling.
func TestMessagesThatOvertakeABatch(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t, "brokerDeduplicationEnabled=true")
	messages := numbered("", 1, 2, 3, 4)
	messages[1].DeliverAfter, messages[3].DisableReplication = time.Millisecond, true
	b.flushOnce(pulsar.ProducerOptions{}, messages...)
	b.killAndRestart()
	b.flushOnce(pulsar.ProducerOptions{}, messages...)
	b.call("PUT", "/unload", "")
	b.flushOnce(pulsar.ProducerOptions{}, messages...)
	b.flushOnce(pulsar.ProducerOptions{}, &pulsar.ProducerMessage{Payload: []byte("next"), DeliverAfter: time.Millisecond})
	b.holds("2 4 1 3 next")
}

// Goroutines that share a Go producer without batching send their ids out of order.
func TestOvertakenMessagesAreStoredOnce(t *testing.T) {
	t.Parallel()
	b, _ := inStandalone(t, "brokerDeduplicationEnabled=true")
	o := pulsar.ProducerOptions{DisableBatching: true}
	b.flushOnce(o, numbered("", 0, 7, 3, 3, 7, 0)...)
	b.killAndRestart()
	b.flushOnce(o, numbered("", 3, 5, 7)...)
	b.call("PUT", "/unload", "")
	b.flushOnce(o, numbered("", 0, 1, 2, 3, 4, 5, 6, 7, 8, 1, 6)...)
	b.holds("0 7 3 5 1 2 4 6 8")
}
