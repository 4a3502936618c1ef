package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// importGrowth is how many times its size a stretch may take when its compacted batches are split.
const importGrowth = 4

var errNotAllImport = metastore.NewRetryable("not all brokers are of a version that can take a copy from Kafka")

// isImport reports that a Produce is one of geminga migrate. See package kafkaimport.
func isImport(h header, r reader) bool {
	r.flexible = h.version >= 9
	r.skipTags()
	return h.version >= 3 && h.version <= kafkaimport.MaxVersion && string(r.string()) == kafkaimport.TransactionalID
}

// handleImport stores stretches of a Kafka's partitions, and answers with each partition's end as its base offset. The source has
// accepted these records, so no schema, rate or quota applies, and only a superuser may send them.
func handleImport(ctx context.Context, c *client, req *kmsg.ProduceRequest) kmsg.Response {
	var keys []partitionKey
	var stretches [][]byte
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			keys, stretches = append(keys, partitionKey{topicRef{name: t.Topic}, p.Partition}), append(stretches, p.Records)
		}
	}
	results := make([]kmsg.ProduceResponseTopicPartition, len(keys))
	c.openPartitions(ctx, keys, authz.Produce, func(i int, p openPartition, err error) {
		results[i] = kmsg.NewProduceResponseTopicPartition()
		if err == nil {
			results[i].BaseOffset, err = importStretch(ctx, c, &p, stretches[i])
		}
		results[i].Partition, results[i].ErrorCode = keys[i].index, codeOf(err)
		if err != nil {
			results[i].ErrorMessage = new(fmt.Sprintf("%.500s", err))
		}
	})
	resp := kmsg.NewPtrProduceResponse()
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.ProduceResponseTopic{Topic: t.Topic, Partitions: results[:len(t.Partitions)]})
		results = results[len(t.Partitions):]
	}
	return resp
}

func importStretch(ctx context.Context, c *client, p *openPartition, encoded []byte) (end int64, _ error) {
	if err := c.asSuperuser(ctx); err != nil {
		return 0, err
	}
	if !c.front.nodes.allImport() {
		return 0, errNotAllImport
	}
	checked, err := c.front.checkStretch(encoded)
	if err != nil {
		return 0, err
	}
	return jobs.Await(ctx, "import", func(done func(int64, error)) {
		p.loaded.Exec.PostFunc(func() { p.loaded.Topic.Importer().Import(&checked, done) })
	})
}

func (f *Frontend) checkStretch(encoded []byte) (kafkaimport.Checked, error) {
	f.largeChecks <- struct{}{}
	defer func() { <-f.largeChecks }()
	s, err := kafkaimport.Decode(encoded)
	if err != nil {
		return kafkaimport.Checked{}, err
	}
	checker := f.checkers.Get().(*kafkabatch.Checker)
	defer f.checkers.Put(checker)
	checked, err := s.Check(checker, importGrowth*len(encoded))
	for _, run := range checked.Runs {
		if len(run.Data) > f.core.Options.MaxMessageSize {
			return checked, fmt.Errorf("offset %d, %d bytes: %w", kafkabatch.HeaderOf(run.Data).BaseOffset, len(run.Data), errTooLarge)
		}
	}
	return checked, err
}

// imports reports that the partition is still being copied. A consumer beyond its end has then come from the source a moment
// before its records, and must wait for them instead of being reset.
func (p *openPartition) imports() bool { return p.mark().ImportSource() != "" }

// mark is zero for a topic that is not being migrated.
func (p *openPartition) mark() (m kafkaimport.Mark) {
	if k := p.loaded.Policies().Kafka; k != nil {
		m, _ = kafkaimport.ParseMark(k.Configs[kafkaimport.Config])
	}
	return m
}

// errRollingBack protects a rollback, which resumes by counting the records that Kafka has.
var errRollingBack = errors.New("no records can be deleted while the topic is being rolled back to Kafka")
