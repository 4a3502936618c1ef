package pulsar

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/rpc/pulsarpb"
)

// No transient error holds a word that ends a client, and every sentinel has its code.
func TestTransientTexts(t *testing.T) {
	table := errorTable{errorCodes(), fatalWords()}
	for _, err := range []error{
		ownership.ErrNotOwner, metastore.ErrNoOwner, metastore.ErrUnreachable, metastore.ErrShuttingDown, errRequestPending,
		ownership.ErrMoved, refusal.ErrNotReady, refusal.ErrConsumerClosed,
		ledger.ErrUnknown, ledger.ErrNoBookies, metadata.ErrBadVersion, context.DeadlineExceeded,
		fmt.Errorf("persistent://a/b/ConsumerBusy-TopicNotFound: %w", refusal.ErrNotReady),
	} {
		code := table.codeOf(err)
		if code != pulsarpb.ServerError_ServiceNotReady {
			t.Errorf("%v is %v", err, code)
		}
		for _, w := range fatalWords() {
			if text := table.text(code, err); strings.Contains(text, w) {
				t.Errorf("%q holds %q", text, w)
			}
		}
	}
	for err, want := range map[error]protocol.ServerError{
		refusal.ErrProducerBusy: pulsarpb.ServerError_ProducerBusy, refusal.ErrConsumerBusy: pulsarpb.ServerError_ConsumerBusy,
		refusal.ErrNoSubscription: pulsarpb.ServerError_SubscriptionNotFound,
		catalog.ErrNoSuchTopic:    pulsarpb.ServerError_TopicNotFound,
		naming.ErrBadTopicName:    pulsarpb.ServerError_InvalidTopicName,
	} {
		if got := table.codeOf(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("%v is %v, want %v", err, got, want)
		}
	}
}
