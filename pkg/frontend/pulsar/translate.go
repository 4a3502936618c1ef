package pulsar

import (
	"context"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/schemas/schemabridge"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/rpc/pulsarpb"
)

// translation takes Kafka's records for a consumer with a schema through a goroutine, since translating may wait for the
// metadata. It also puts their keys into Base64. Whatever follows them waits too, and all counts as queued in the sink. Loop-owned.
type translation struct {
	translator *schemabridge.Translator // nil: the consumer needs none
	base64Keys bool
	waiting    []delivery
	running    bool
}

// translateAgain is the pause after a translation has failed.
const translateAgain = time.Second

// holdForTranslation reports that the delivery will be written later.
func (k *consumer) holdForTranslation(d *delivery) bool {
	t := &k.translation
	if t.translator == nil && !t.base64Keys || !t.running && !t.mayChange(d) {
		return false
	}
	held := *d
	held.Entry.Payload = ledger.Payload{Data: append([]byte(nil), d.Entry.Payload.Data...)} // the loop may end meanwhile
	k.c.sink.queued.Add(int64(len(held.Entry.Payload.Data)))
	t.waiting = append(t.waiting, held)
	if !t.running {
		t.running = true
		k.c.Post(k.translateWaiting) // after the other deliveries of this turn
	}
	return true
}

// mayChange must not be called while the goroutine runs, since that uses the translator.
func (t *translation) mayChange(d *delivery) bool {
	if t.translator != nil {
		return t.translator.MayChange(d.Entry.Payload.Data)
	}
	return kafkabatch.MayBeConverted(d.Entry.Payload.Data)
}

func (k *consumer) isOpen() bool { return !k.c.IsClosed && k.c.consumers[k.id] == k }

func (k *consumer) translateWaiting() {
	c, t := k.c, &k.translation
	entries := make([][]byte, len(t.waiting))
	if !k.isOpen() {
		k.writeTranslated(entries)
		return
	}
	for i := range entries {
		entries[i] = t.waiting[i].Entry.Payload.Data
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*metastore.Timeout)
		defer cancel()
		translated, err := t.translate(ctx, entries)
		if err == nil {
			c.Post(func() { k.writeTranslated(translated) })
			return
		}
		c.Warn(ingress.KindNotAdmitted, "messages wait for their schema", "topic", k.topicName.String(), "reason", err)
		time.AfterFunc(translateAgain, func() { c.Post(k.translateWaiting) })
	}()
}

// translate runs on a goroutine of its own. It returns the entries as the consumer is to get them.
func (t *translation) translate(ctx context.Context, entries [][]byte) ([][]byte, error) {
	if t.base64Keys {
		for i := range entries {
			entries[i] = kafkabatch.WithBase64Keys(entries[i])
		}
	}
	if t.translator == nil {
		return entries, nil
	}
	translated, err := t.translator.Translate(ctx, entries)
	for i, entry := range translated {
		if entry != nil {
			entries[i] = entry
		}
	}
	return entries, err
}

// expectsBase64Keys reports what may be a table view of Java's client, with a schema whose keys are separate from the values. It
// knows a key by its text, and Java's producers send the keys of such a schema in Base64. A table view reads the compacted form
// only if it was given the topic's full name.
func (c *conn) expectsBase64Keys(req *pulsarpb.CommandSubscribe) bool {
	return c.isJavaClient() && (req.GetReadCompacted() || !req.GetDurable()) && req.GetSchema().GetType() == pulsarpb.Schema_KeyValue &&
		properties(req.GetSchema().GetProperties())["kv.encoding.type"] == "SEPARATED"
}

// writeTranslated takes the new data of the first deliveries that wait, or nil for one that keeps its own.
func (k *consumer) writeTranslated(entries [][]byte) {
	c, t := k.c, &k.translation
	for len(entries) < len(t.waiting) && !t.mayChange(&t.waiting[len(entries)]) { // or a busy consumer would never leave the goroutine
		entries = append(entries, nil)
	}
	for i, entry := range entries {
		d := &t.waiting[i]
		c.sink.queued.Add(-int64(len(d.Entry.Payload.Data)))
		if entry != nil {
			d.Entry.Payload.Data = entry
		}
		if k.isOpen() {
			c.writeMessage(k, d)
		}
	}
	t.waiting = append([]delivery(nil), t.waiting[len(entries):]...)
	t.running = len(t.waiting) > 0
	if t.running {
		k.translateWaiting()
	}
	c.sink.resumeIfWritable()
}
