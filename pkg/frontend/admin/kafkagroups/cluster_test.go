package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/testkit/bubble"
)

const (
	orders = "persistent://public/default/orders"
	secret = "persistent://public/default/secret"
)

var errPassing = errors.New("no answer")

// world is one group. Each topic has two partitions, with the offsets 10 to 19.
type world struct {
	kafkaadmin.Groups
	group       kafkaadmin.Group
	lostAnswers int    // so many commits are stored, and then fail
	silent      string // a partition whose owner does not answer
}

func (w *world) Describe(context.Context, auth.Identity, string) (kafkaadmin.Group, error) {
	return w.group, nil
}

func (w *world) Commit(_ context.Context, _ auth.Identity, _ string, offsets kafkaadmin.Offsets) error {
	w.group.Offsets = offsets
	if w.lostAnswers > 0 {
		w.lostAnswers--
		return errPassing
	}
	return nil
}

func (w *world) cluster() *Cluster {
	return &Cluster{
		Coordinator: func(context.Context, string) (kafkaadmin.Groups, error) { return w, nil },
		Topic: func(_ context.Context, name naming.TopicName) (catalog.TopicInfo, error) {
			return catalog.TopicInfo{Name: name, Partitions: 2}, nil
		},
		Range: func(_ context.Context, name naming.TopicName, _ *int64) (serving.OffsetRange, error) {
			if name.String() == w.silent {
				return serving.OffsetRange{}, errPassing
			}
			return serving.OffsetRange{Start: 10, End: 20}, nil
		},
		Authorize: func(_ context.Context, _ auth.Identity, r authz.Request) error {
			if r.Topic.String() == secret {
				return authz.ErrDenied
			}
			return nil
		},
		Passes: func(err error) bool { return errors.Is(err, errPassing) },
	}
}

func newWorld() *world {
	return &world{group: kafkaadmin.Group{Offsets: kafkaadmin.Offsets{orders: {0: 15, 1: 18}}}}
}

func (w *world) offsets() string { return fmt.Sprint(w.group.Offsets[orders]) }

func TestAShiftWhoseAnswerIsLostMovesOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.lostAnswers = 2
		if _, err := w.cluster().Reset(t.Context(), Call{}, &Reset{Shift: new(int64(-2))}); err != nil ||
			w.offsets() != "map[0:13 1:16]" {
			t.Errorf("%s: %v", w.offsets(), err)
		}
	})
}

func TestASilentOwnerStopsAResetAndHidesOnlyItsOwnLag(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.silent = orders + "-partition-1"
		if _, err := w.cluster().Reset(t.Context(), Call{}, &Reset{To: "latest"}); err == nil || w.offsets() != "map[0:15 1:18]" {
			t.Errorf("%s: %v", w.offsets(), err)
		}
		d, err := w.cluster().Describe(t.Context(), Call{})
		if err != nil || d.Lag != nil || *d.Partitions[0].Lag != 5 || d.Partitions[1].Lag != nil || len(d.Warnings) != 1 {
			t.Errorf("%+v: %v", d, err)
		}
	})
}

func TestAnAssignmentRevealsNothingOfAForbiddenTopic(t *testing.T) {
	w := newWorld()
	w.group.Members = []kafkaadmin.Member{{ID: "m", Partitions: map[string][]int{secret: {0}, orders: {1}}}}
	d, err := w.cluster().Describe(t.Context(), Call{})
	if err != nil || *d.Lag != 7 || d.Partitions[1].Member != "m" || d.Partitions[2].Topic != secret ||
		d.Partitions[2].End != nil {
		t.Errorf("%+v: %v", d, err)
	}
}

func TestResetsThatAreRefused(t *testing.T) {
	for words, r := range map[string]Reset{
		"give one of":     {To: "latest", Shift: new(int64(1))},
		"earliest or":     {To: "start"},
		"not negative":    {Offset: new(int64(-1))},
		"twice":           {To: "latest", Topics: []string{"orders", orders}},
		"is a partition":  {To: "latest", Topics: []string{"orders-partition-0"}},
		"no partition -1": {Offsets: kafkaadmin.Offsets{orders: {-1: 10}}},
		"no offsets to":   {Shift: new(int64(1)), Topics: []string{"other"}},
		"no offset to":    {Shift: new(int64(1)), Topics: []string{"other"}, Partitions: []int{0}},
		"has reached the": {Offset: new(int64(21))},
	} {
		w := newWorld()
		_, err := w.cluster().Reset(t.Context(), Call{}, &r)
		if !errors.Is(err, kafkaadmin.ErrInvalid) || !strings.Contains(err.Error(), words) || w.offsets() != "map[0:15 1:18]" {
			t.Errorf("want %q: %v, with the offsets %s", words, err, w.offsets())
		}
	}
}
