package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
)

// This file has both ends of the calls that brokers make to each other while they deliver to share groups.

const (
	pathDeadLetters = pathKafkaHere + "/deadLetters"
	pathShareMember = pathKafkaHere + "/shareMember"

	// maxDeadLettersBody has room for the largest record in Base64.
	maxDeadLettersBody = 96 << 20
)

// shareAPI serves the calls of other brokers about share groups.
type shareAPI struct {
	on            *adapter
	kafka         *kafkaadmin.Service
	subscriptions *serving.Subscriptions
}

func (a *shareAPI) shareRoutes() []route {
	return []route{
		{"GET", pathPersistent + subpathShare, superuser, "the start of the share group `id` in a partition; for other brokers",
			a.on.owner(a.serveShareHere)},
		{"PUT", pathPersistent + subpathShare, superuser, "move it; for other brokers", a.on.owner(a.moveShareHere)},
		{"DELETE", pathPersistent + subpathShare, superuser, "delete it; for other brokers", a.on.owner(a.deleteShareHere)},
		{"POST", pathDeadLetters + pathTopicName, superuser, "store dead letters of a share group in a partition; for other brokers",
			a.on.persistent(a.writeDeadLettersHere)},
		{"PUT", pathShareMember, superuser, "give a member of a share group no records for a moment; for other brokers",
			a.on.broker(a.reserveMemberHere)},
	}
}

func (a *shareAPI) serveShareHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	progress, err := a.subscriptions.ShareProgress(r.Context(), name, r.URL.Query().Get("id"))
	return reply(w, shareAnswer{progress}, err)
}

func (a *shareAPI) moveShareHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var offset int64
	if err := readStrictJSON(r, &offset); err != nil {
		return err
	}
	return replyNoContent(w, a.subscriptions.MoveShare(r.Context(), name, r.URL.Query().Get("id"), offset))
}

func (a *shareAPI) deleteShareHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return replyNoContent(w, a.subscriptions.DeleteShare(r.Context(), name, r.URL.Query().Get("id")))
}

// deadLettersAnswer has the text of a kafkaadmin.ErrBatchRefused, which the sender must tell from all other errors.
type deadLettersAnswer struct {
	Refused string `json:"refused,omitempty"`
}

// WriteDeadLetters has the owner of a partition store a record batch. If that is this broker, it calls here.
func (t *TopicAdmin) WriteDeadLetters(ctx context.Context, name naming.TopicName, batch []byte, local func() error) error {
	var answer deadLettersAnswer
	path := pathDeadLetters + strings.TrimPrefix(topicPath(name), pathAdmin)
	err := t.api.owners.atOwner(ctx, name, peerCall{method: http.MethodPost, path: path, body: batch, answer: &answer}, local)
	if err == nil && answer.Refused != "" {
		return fmt.Errorf("%w%s", kafkaadmin.ErrBatchRefused, strings.TrimPrefix(answer.Refused, kafkaadmin.ErrBatchRefused.Error()))
	}
	return ofOlderBuild(err)
}

func (a *shareAPI) writeDeadLettersHere(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var batch []byte
	if err := readStrictJSON(r, &batch); err != nil {
		return err
	}
	err := a.kafka.Shares.WriteDeadLetters(r.Context(), name, batch)
	if errors.Is(err, kafkaadmin.ErrBatchRefused) {
		return reply(w, deadLettersAnswer{err.Error()}, nil)
	}
	return reply(w, deadLettersAnswer{}, err)
}

// ReserveMember sends a reservation to all other brokers, and combines their answers, also if some fail.
func (t *TopicAdmin) ReserveMember(ctx context.Context, r kafkaadmin.Reservation) (all kafkaadmin.MemberState, _ error) {
	others, by := t.brokers()[1:], t.api.owners.peers
	states := make([]kafkaadmin.MemberState, len(others))
	err := jobs.Each(len(others), func(i int) error {
		webURL := others[i].Web().For(by.tls)
		if webURL == "" {
			return fmt.Errorf("%s: %w", others[i].Name(), errNoWebURL)
		}
		call := peerCall{method: http.MethodPut, body: r, answer: &states[i]}
		if err := ofOlderBuild(call.send(ctx, by.client, webURL+pathShareMember)); err != nil {
			return fmt.Errorf("%s: %w", webURL, err)
		}
		return nil
	})
	for _, state := range states {
		all.Busy, all.Stalled = all.Busy || state.Busy, all.Stalled || state.Stalled
	}
	return all, err
}

func (a *shareAPI) reserveMemberHere(w http.ResponseWriter, r *http.Request) error {
	var reservation kafkaadmin.Reservation
	if err := readStrictJSON(r, &reservation); err != nil {
		return err
	}
	return reply(w, a.kafka.Shares.ReserveMember(reservation), nil)
}
