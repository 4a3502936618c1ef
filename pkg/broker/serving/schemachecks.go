package serving

import (
	"context"
	"crypto/sha256"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/storage/metastore"
)

// usage is called on the topic's executor.
func (lt *Loaded) usage() catalog.TopicUsage {
	log := lt.Topic.LedgerStats()
	switch {
	case log.LastConfirmed.Entry < 0 && log.Compacted == nil && !lt.clients.needFixedSchema():
		return catalog.TopicIdle
	case lt.Name.IsPersistent() && log.CreatedAt == 0:
		return catalog.TopicUsedBeforeSchemas
	}
	return catalog.TopicUsed
}

// schemaUse is a schema as a producer or a consumer has declared it.
type schemaUse struct {
	consumer bool
	kafka    bool
	kind     schema.Type
	digest   [sha256.Size]byte
}

func schemaUseOf(declared *schema.Schema, consumer bool) schemaUse {
	if declared == nil {
		return schemaUse{}
	}
	return schemaUse{consumer: consumer, kind: declared.Type, digest: sha256.Sum256(declared.Data)}
}

// schemaChecks is what a topic remembers for the checks of its clients' schemas. It belongs to the topic's executor.
type schemaChecks struct {
	orphaned bool                // as of the topic's opening; see catalog.CheckNotOrphaned
	accepted map[schemaUse]int64 // with their versions
}

func (c *schemaChecks) accept(use schemaUse, version int64) {
	const mostAccepted = 1000
	if c.accepted == nil || len(c.accepted) == mostAccepted {
		c.accepted = map[schemaUse]int64{}
	}
	c.accepted[use] = version
}

// checkSchema runs the check of a client's schema through runBlocking. If the metadata does not answer, a schema that this topic
// has accepted before is accepted again: topics work without the metadata, and so must clients that reconnect or seek.
func (lt *Loaded) checkSchema(
	use schemaUse, check func(context.Context) (int64, error), failed func(error), next func(version int64),
) {
	version, known := lt.schemas.accepted[use]
	lt.runBlocking(func(ctx context.Context) error {
		if known {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, 2*metastore.Timeout)
			defer cancel()
		}
		checked, err := check(ctx)
		if known && metastore.RetryableLocally(err) {
			return nil
		}
		version = checked
		return err
	}, func(err error) {
		delete(lt.schemas.accepted, use)
		failed(err)
	}, func() {
		lt.schemas.accept(use, version)
		next(version)
	})
}
