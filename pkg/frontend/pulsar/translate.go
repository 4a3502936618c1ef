package pulsar

import (
	"context"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/metastore"
	"geminga/pkg/broker/schemabridge"
	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/storage/ledger"
)

// translation takes Kafka's records for a consumer with a schema through a goroutine, since translating may wait for the
// metadata. Whatever follows them waits too, and all counts as queued in the sink. Loop-owned.
type translation struct {
	translator *schemabridge.Translator // nil: the consumer needs none
	waiting    []delivery
	running    bool
}

// translateAgain is the pause after a translation has failed.
const translateAgain = time.Second

// holdForTranslation reports that the delivery will be written later.
func (k *consumer) holdForTranslation(d *delivery) bool {
	t := &k.translation
	if t.translator == nil || !t.running && !t.mayChange(d) {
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
		translated, err := t.translator.Translate(ctx, entries)
		if err == nil {
			c.Post(func() { k.writeTranslated(translated) })
			return
		}
		c.Warn(ingress.KindNotAdmitted, "messages wait for their schema", "topic", k.topicName.String(), "reason", err)
		time.AfterFunc(translateAgain, func() { c.Post(k.translateWaiting) })
	}()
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
