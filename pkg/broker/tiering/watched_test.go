package tiering

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"geminga/pkg/storage/objectstore"
	"geminga/pkg/testkit/storetest"
)

func watch(store objectstore.Store) *watched {
	return &watched{named: Store{Name: "vault", Store: store}, log: slog.New(slog.DiscardHandler)}
}

type versionedStore struct {
	storetest.Store
	refusal error
}

func (s *versionedStore) KeepsVersions(context.Context) (bool, error) {
	return s.refusal == nil, s.refusal
}

func TestARefusalToTellOfVersionsIsNoFailure(t *testing.T) {
	store := &versionedStore{}
	w := watch(store)
	if keeps, err := objectstore.KeepsVersions(t.Context(), w); !keeps || err != nil {
		t.Errorf("a store with versions gives %t, %v", keeps, err)
	}
	store.refusal = storetest.ErrFault
	if _, err := objectstore.KeepsVersions(t.Context(), w); !errors.Is(err, storetest.ErrFault) || w.lastFailure.Load() != nil {
		t.Errorf("a refusal gives %v, and the failure %v", err, w.lastFailure.Load())
	}
	if keeps, err := objectstore.KeepsVersions(t.Context(), watch(&storetest.Store{})); keeps || err != nil {
		t.Errorf("a store without versions gives %t, %v", keeps, err)
	}
}
