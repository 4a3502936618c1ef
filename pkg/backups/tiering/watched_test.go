package tiering

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/testkit/bubble"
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

// slowStore takes a second for each object, and hangs after so many.
type slowStore struct {
	storetest.Store
	objects int
}

func (s *slowStore) work(ctx context.Context, objects int) error {
	for ; objects > 0 && ctx.Err() == nil; objects-- {
		s.objects--
		if s.objects < 0 {
			<-ctx.Done()
			break
		}
		time.Sleep(time.Second)
		objectstore.ReportProgress(ctx)
	}
	return ctx.Err()
}

func (s *slowStore) Delete(ctx context.Context, keys ...string) error { return s.work(ctx, len(keys)) }

func (s *slowStore) List(ctx context.Context, _ string) ([]objectstore.Object, error) {
	return nil, s.work(ctx, 1500)
}

func TestALongCallEndsOnlyWhenItMakesNoProgress(t *testing.T) {
	for name, call := range map[string]func(context.Context, *watched) error{
		"delete": func(ctx context.Context, w *watched) error { return w.Delete(ctx, make([]string, 1500)...) },
		"list": func(ctx context.Context, w *watched) error {
			_, err := w.List(ctx, archive.ClusterPrefix("c"))
			return err
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			w := watch(&slowStore{objects: 1510})
			if err := call(t.Context(), w); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			began := time.Now()
			err := call(t.Context(), w)
			if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 10*time.Second+batchTime || w.lastFailure.Load() == nil {
				t.Errorf("%s gives %v after %v, and the failure %v", name, err, time.Since(began), w.lastFailure.Load())
			}
		})
	}
}

func TestASlowReaderIsNoFailureOfTheStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := watch(&storetest.Store{})
		if err := w.Put(t.Context(), "a", []byte("data")); err != nil {
			t.Fatal(err)
		}
		body, err := w.Get(t.Context(), "a", 0, 0)
		for err == nil {
			time.Sleep(2 * requestTime)
			_, err = body.Read(make([]byte, 1))
			err = cmp.Or(context.Cause(body.(*watchedBody).ctx), err)
		}
		if !errors.Is(err, io.EOF) || body.Close() != nil {
			t.Error(err)
		}
	})
}

func TestLedgersGetTheStorageClass(t *testing.T) {
	if archive.LedgersPrefix != objectstore.BulkPrefix {
		t.Errorf("ledgers are below %s, and the storage class applies below %s", archive.LedgersPrefix, objectstore.BulkPrefix)
	}
}
