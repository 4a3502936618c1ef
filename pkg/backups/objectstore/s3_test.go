package objectstore

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

func TestKeepsVersions(t *testing.T) {
	for status, want := range map[string]bool{"": false, "Enabled": true, "Suspended": true} {
		s := newServer(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("versioning") {
				fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", status)
			}
		})
		if got, err := KeepsVersions(t.Context(), s.open(t, "", testKey)); got != want || err != nil {
			t.Errorf("with the status %q: %t, %v", status, got, err)
		}
	}
	s := newServer(func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusForbidden, "AccessDenied") })
	if _, err := KeepsVersions(t.Context(), s.open(t, "", testKey)); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("a refusal gives %v", err)
	}
	folder, _ := Open(Address{Directory: t.TempDir()}, Credentials{})
	if got, err := KeepsVersions(t.Context(), folder); got || err != nil {
		t.Errorf("a directory: %t, %v", got, err)
	}
}

func TestTheRegionIsFound(t *testing.T) {
	inBody := func(w http.ResponseWriter) {
		refuse(w, 400, "AuthorizationHeaderMalformed", "<Region>eu-north-1</Region>")
	}
	inMessage := func(w http.ResponseWriter) {
		refuse(w, 400, "AuthorizationHeaderMalformed", "<Message>the region is wrong; expecting 'eu-north-1'</Message>")
	}
	inHeader := func(w http.ResponseWriter) {
		w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
		refuse(w, 301, "PermanentRedirect")
	}
	unnamed := func(w http.ResponseWriter) { refuse(w, 403, "SignatureDoesNotMatch") }
	for name, c := range map[string]struct {
		parameters, region string
		refusal            func(http.ResponseWriter)
		tellsLocation      bool
		firstRequests      int
		wantError          string
	}{
		"a server that takes us-east-1": {region: "us-east-1", refusal: unnamed, firstRequests: 1},
		"Amazon's regional endpoint":    {parameters: "endpoint=s3.eu-north-1.amazonaws.com", refusal: unnamed, firstRequests: 1},
		"Amazon's global endpoint":      {parameters: "endpoint=s3.amazonaws.com", refusal: inHeader, firstRequests: 2},
		"Amazon's endpoint elsewhere":   {parameters: "endpoint=s3.eu-west-1.amazonaws.com", refusal: inHeader, firstRequests: 2},
		"no endpoint":                   {parameters: "endpoint=", refusal: unnamed, tellsLocation: true, firstRequests: 2},
		"named in the error":            {refusal: inBody, firstRequests: 2},
		"named in the message":          {refusal: inMessage, firstRequests: 2},
		"told when asked":               {refusal: unnamed, tellsLocation: true, firstRequests: 3},
		"never told":                    {refusal: unnamed, wantError: "can name another with region="},
		"set":                           {parameters: "region=eu-north-1", refusal: unnamed, firstRequests: 1},
		"set wrongly":                   {parameters: "region=south", refusal: inBody, wantError: "the server wants eu-north-1"},
	} {
		for callName, call := range everyCall {
			t.Run(name+"/"+callName, func(t *testing.T) {
				s := newServer(func(w http.ResponseWriter, r *http.Request) {
					_, region := signer(r)
					switch asks := r.URL.Query().Has("location"); {
					case asks && c.tellsLocation:
						fmt.Fprint(w, "<LocationConstraint>eu-north-1</LocationConstraint>")
					case asks:
						refuse(w, 405, "MethodNotAllowed")
					case region != cmp.Or(c.region, "eu-north-1"):
						c.refusal(w)
					}
				})
				store := s.open(t, c.parameters, testKey)
				if c.wantError != "" {
					wantError(t, call(t.Context(), store), c.wantError)
					return
				}
				for _, want := range []int{c.firstRequests, 1} {
					must(t, call(t.Context(), store))
					if got := len(s.taken()); got != want {
						t.Errorf("%d requests, want %d", got, want)
					}
				}
			})
		}
	}
}

func TestAddressing(t *testing.T) {
	for parameters, want := range map[string]string{
		"":                   "https://store.test/bucket/prefix/a",
		"addressing=path":    "https://store.test/bucket/prefix/a",
		"addressing=virtual": "https://bucket.store.test/prefix/a",

		"endpoint=storage.googleapis.com":                 "https://bucket.storage.googleapis.com/prefix/a",
		"endpoint=storage.googleapis.com&addressing=path": "https://storage.googleapis.com/bucket/prefix/a",
	} {
		s := newServer(nil)
		must(t, s.open(t, parameters, testKey).Put(t.Context(), "a", nil))
		if got := s.taken()[0].URL.String(); got != want {
			t.Errorf("with %q the URL is %s", parameters, got)
		}
	}
}

func TestEncryptionAndStorageClass(t *testing.T) {
	const sse = "X-Amz-Server-Side-Encryption"
	s := newServer(func(w http.ResponseWriter, r *http.Request) { w.Header().Set(sse, r.Header.Get(sse)) })
	for _, c := range []struct {
		parameters, key string
		want            [3]string
	}{
		{"", "ledgers/a", [3]string{}},
		{"sse=AES256", "backups/a", [3]string{"AES256"}},
		{"sse=aws:kms", "ledgers/a", [3]string{"aws:kms"}},
		{"sse=aws:kms&kmsKeyId=alias/k&storageClass=STANDARD_IA", "ledgers/a", [3]string{"aws:kms", "alias/k", "STANDARD_IA"}},
		{"sse=aws:kms&kmsKeyId=alias/k&storageClass=STANDARD_IA", "backups/a", [3]string{"aws:kms", "alias/k"}},
	} {
		store := s.open(t, c.parameters, testKey)
		must(t, store.Put(t.Context(), c.key, []byte("data")))
		must(t, everyCall["get"](t.Context(), store))
		requests := s.taken()
		h := requests[0].Header
		if got := [3]string{h.Get(sse), h.Get(sse + "-Aws-Kms-Key-Id"), h.Get("X-Amz-Storage-Class")}; got != c.want {
			t.Errorf("%s with %q is sent with %q", c.key, c.parameters, got)
		}
		if requests[1].Header.Get(sse) != "" {
			t.Error("a read asks for encryption, which S3 refuses")
		}
	}
	bubble.Test(t, func(t *testing.T) {
		wantError(t, newServer(nil).open(t, "sse=aws:kms", testKey).Put(t.Context(), "a", nil), "has not confirmed sse=aws:kms")
	})
}

func TestAServerThatDeletesOneObjectARequest(t *testing.T) {
	const latency = 200 * time.Millisecond
	var keys []string
	for i := range 1000 {
		keys = append(keys, fmt.Sprint("a/", i))
	}
	for parameters, wantBatches := range map[string]int64{"endpoint=storage.googleapis.com": 0, "": 1} {
		bubble.Test(t, func(t *testing.T) {
			var batches, deleted, reports atomic.Int64
			store := newServer(func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(latency)
				switch {
				case r.Method != http.MethodDelete:
					batches.Add(1)
					refuse(w, 501, "NotImplemented")
				case strings.HasSuffix(r.URL.Path, "/locked"):
					refuse(w, 403, "AccessDenied")
				case deleted.Add(1)%2 == 0:
					refuse(w, 404, "NoSuchKey")
				}
			}).open(t, parameters, testKey)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			must(t, store.Delete(WithProgress(ctx, func() { reports.Add(1) }), keys...))
			if deleted.Load() != 1000 || reports.Load() != 1000 {
				t.Errorf("%d were deleted, with %d reports of progress", deleted.Load(), reports.Load())
			}
			wantError(t, store.Delete(ctx, append([]string{"locked"}, keys...)...), "403")
			if batches.Load() != wantBatches || deleted.Load() > 1100 {
				t.Errorf("%d batches were tried, and %d objects deleted after a refusal", batches.Load(), deleted.Load()-1000)
			}
		})
	}
}
