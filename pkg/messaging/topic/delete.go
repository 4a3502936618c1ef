package topic

import (
	"fmt"

	"geminga/pkg/messaging/refusal"
)

// Delete closes the topic and deletes its messages, subscriptions and deduplication state. With connected producers or
// consumers it fails with ErrInUse; with force it closes them, and their clients find no topic or create a new one. After
// any error but ErrInUse and ErrNotReady the topic is closed, and may or may not exist. done runs on the topic's executor.
func (t *Topic) Delete(force bool, done func(error)) {
	if err := t.ready(); err != nil {
		done(err)
		return
	}
	if !force && t.InUse() {
		done(fmt.Errorf("%s: %w", t.fullName, refusal.ErrInUse))
		return
	}
	t.closing.remove = true
	t.Close(done)
}
