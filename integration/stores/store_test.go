package stores

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"geminga/integration/internal/testkit"
	"geminga/pkg/backups/objectstore"
)

func TestWhatEveryStoreDoes(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	objects := s.open(t)
	const many = 1001 // more than one page of a listing
	for i := range many {
		testkit.AllSucceed(t, objects.Put(ctx, fmt.Sprint("a/", i%7, "/", i), []byte("0123456789")))
	}
	testkit.AllSucceed(t, objects.Put(ctx, "ab/0", []byte("old")), objects.Put(ctx, "ab/0", []byte("other")))

	body := testkit.Must[io.ReadCloser](t)(objects.Get(ctx, "a/0/0", 2, 3))
	defer body.Close()
	part := testkit.Must[[]byte](t)(io.ReadAll(body))
	if whole := testkit.Must[[]byte](t)(objectstore.ReadAll(ctx, objects, "ab/0")); string(part) != "234" || string(whole) != "other" {
		t.Errorf("a range is %q, and an object %q", part, whole)
	}
	keys := []string{"a/never"}
	for _, o := range testkit.Must[[]objectstore.Object](t)(objects.List(ctx, "a/")) {
		if o.Size != 10 {
			t.Fatalf("%+v is listed", o)
		}
		keys = append(keys, o.Key)
	}
	testkit.AllSucceed(t, objects.Delete(ctx, keys...))
	left := testkit.Must[[]objectstore.Object](t)(objects.List(ctx, "a/"))
	if _, err := objectstore.ReadAll(ctx, objects, "a/0/0"); len(keys) != 1+many || len(left) > 0 || !errors.Is(err, objectstore.ErrNotFound) {
		t.Errorf("%d were listed, %d are left, and reading one gives %v", len(keys)-1, len(left), err)
	}
	if s.address.Endpoint == "" {
		return
	}

	stranger := testkit.Must[objectstore.Store](t)(objectstore.Open(s.address, objectstore.Credentials{KeyID: keyID, Secret: "wrong"}))
	_, read := objectstore.ReadAll(ctx, stranger, "ab/0")
	_, listed := stranger.List(ctx, "ab/")
	for _, err := range []error{read, listed, stranger.Put(ctx, "ab/0", nil), stranger.Delete(ctx, "ab/0")} {
		if err == nil || errors.Is(err, objectstore.ErrNotFound) || !strings.Contains(err.Error(), "403") {
			t.Errorf("with a wrong secret: %v", err)
		}
	}
}

func TestParametersOfAnAddressOnARealServer(t *testing.T) {
	if *weed == "" {
		t.Skip("it needs -weed")
	}
	ctx, s := t.Context(), newStore(t)
	s.address.Encryption, s.address.StorageClass, s.address.Addressing = "AES256", "STANDARD_IA", "path"
	objects := s.open(t)
	testkit.AllSucceed(t, objects.Put(ctx, "ledgers/a", []byte("0123456789")))
	body := testkit.Must[io.ReadCloser](t)(objects.Get(ctx, "ledgers/a", 2, 3))
	defer body.Close()
	if part := testkit.Must[[]byte](t)(io.ReadAll(body)); string(part) != "234" {
		t.Errorf("a range of an encrypted object is %q", part)
	}
	if keeps, err := objectstore.KeepsVersions(ctx, objects); keeps || err != nil {
		t.Errorf("a new bucket keeps versions: %t, %v", keeps, err)
	}
}
