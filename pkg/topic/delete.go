package topic

import "fmt"

// Delete ends the topic as Close does, and removes it with its messages, subscriptions and deduplication state. Connected
// producers and consumers are ErrInUse, unless forced: then they are closed; clients that come back find no topic, or
// make a new one. After an error other than ErrInUse and ErrNotReady the topic has ended, and may be there or not. done on
// the topic's executor.
func (t *Topic) Delete(force bool, done func(error)) {
	if err := t.ready(); err != nil {
		done(err)
		return
	}
	if !force && t.InUse() {
		done(fmt.Errorf("%s: %w", t.fullName, ErrInUse))
		return
	}
	t.closing.remove = true
	t.Close(done)
}

// InUse reports that producers or consumers are connected.
func (t *Topic) InUse() bool { return t.producers.len() > 0 || t.subs.hasConsumers() }
