package objectstore

import (
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3 asks for it to detect damage on the way
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"golang.org/x/sync/errgroup"
)

const (
	// s3Tries is small because every caller tries again later, and should learn the reason soon.
	s3Tries = 3
	// deletesAtOnce is for servers that delete one object a request. The client keeps as many idle connections.
	deletesAtOnce = 16
)

type bucket struct {
	address      Address
	host, prefix string
	options      minio.Options
	encryption   encrypt.ServerSide // nil: the bucket's default
	keys         *keyring

	client        atomic.Pointer[regionalClient]
	deletesSingly atomic.Bool
}

// openS3 sends all requests through network, also those for credentials. Nil stands for the real one.
func openS3(a Address, c Credentials, network http.RoundTripper) (Store, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}
	host, secure, err := a.host()
	if err == nil && network == nil {
		network, err = minio.DefaultTransport(secure)
	}
	if err != nil {
		return nil, err
	}
	b := &bucket{address: a, host: host, keys: &keyring{sources: c.sources(a.Profile), client: &http.Client{Transport: network}}}
	b.options = minio.Options{
		Creds: credentials.New(b.keys), Secure: secure, MaxRetries: s3Tries, Transport: transport{network},
		BucketLookup: a.bucketLookup(),
	}
	if a.Prefix != "" {
		b.prefix = a.Prefix + "/"
	}
	switch a.Encryption {
	case sseS3:
		b.encryption = encrypt.NewSSE()
	case sseKMS:
		b.encryption, _ = encrypt.NewSSEKMS(a.KMSKeyID, nil) // only an encryption context can be refused
	}
	b.deletesSingly.Store(a.isGoogle())
	client, err := b.newClient(b.firstRegion())
	if err != nil {
		return nil, err
	}
	b.client.Store(client)
	return b, nil
}

// send makes a request, or fails without one if the credentials cannot be had. It adds S3's code and status to an error, which
// the library's text leaves out.
func (b *bucket) send(ctx context.Context, key string, request func(minio.Core) error) error {
	if err := b.keys.prepare(ctx); err != nil {
		return err
	}
	err := b.inRegion(ctx, request)
	var answer minio.ErrorResponse
	switch {
	case !errors.As(err, &answer):
		return err
	case answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%w: %s", ErrNotFound, key)
	case answer.StatusCode == http.StatusForbidden, answer.StatusCode == http.StatusUnauthorized, answer.Code == "ExpiredToken":
		err = fmt.Errorf("%w (%s)", err, b.keys.describe())
	}
	return fmt.Errorf("%d %s: %w", answer.StatusCode, answer.Code, err)
}

func (b *bucket) Put(ctx context.Context, key string, data []byte) error {
	sum := md5.Sum(data) //nolint:gosec // see the import
	options := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: b.encryption}
	if strings.HasPrefix(key, BulkPrefix) {
		options.StorageClass = b.address.StorageClass
	}
	return b.send(ctx, key, func(client minio.Core) error {
		content := lend(data) // net/http may go on reading a body after it has returned
		defer content.end()
		_, err := client.PutObject(ctx, b.address.Bucket, b.prefix+key, content, int64(len(data)),
			base64.StdEncoding.EncodeToString(sum[:]), "", options)
		return err
	})
}

func (b *bucket) Get(ctx context.Context, key string, offset, length int64) (body io.ReadCloser, _ error) {
	var options minio.GetObjectOptions
	if length > 0 {
		if err := options.SetRange(offset, offset+length-1); err != nil {
			return nil, err
		}
	}
	err := b.send(ctx, key, func(client minio.Core) (err error) {
		body, _, _, err = client.GetObject(ctx, b.address.Bucket, b.prefix+key, options)
		return err
	})
	return body, err
}

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	var all []Object
	err := b.send(ctx, prefix, func(client minio.Core) error {
		all = nil
		for o := range client.ListObjectsIter(ctx, b.address.Bucket, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
			if o.Err != nil {
				return o.Err
			}
			if !strings.HasSuffix(o.Key, "/") { // some servers list folders
				all = append(all, Object{strings.TrimPrefix(o.Key, b.prefix), o.Size})
			}
		}
		return ctx.Err() // a listing that is cancelled ends without an error
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

func (b *bucket) Delete(ctx context.Context, keys ...string) error {
	if b.deletesSingly.Load() {
		return b.deleteSingly(ctx, keys)
	}
	err := b.send(ctx, "", func(client minio.Core) error { return b.deleteInBatches(ctx, client, keys) })
	var answer minio.ErrorResponse
	_ = errors.As(err, &answer)
	if answer.Code != minio.NotImplemented && answer.StatusCode != http.StatusNotImplemented &&
		answer.StatusCode != http.StatusMethodNotAllowed {
		return err
	}
	b.deletesSingly.Store(true)
	return b.deleteSingly(ctx, keys)
}

func (b *bucket) deleteInBatches(ctx context.Context, client minio.Core, keys []string) error {
	objects := make(chan minio.ObjectInfo, len(keys))
	for _, key := range keys {
		objects <- minio.ObjectInfo{Key: b.prefix + key}
	}
	close(objects)
	var first error
	for failed := range client.RemoveObjects(ctx, b.address.Bucket, objects, minio.RemoveObjectsOptions{}) {
		if minio.ToErrorResponse(failed.Err).Code != minio.NoSuchKey {
			first = cmp.Or(first, failed.Err)
		}
	}
	return cmp.Or(first, ctx.Err())
}

// deleteSingly is for servers without DeleteObjects, such as Google Cloud Storage.
func (b *bucket) deleteSingly(ctx context.Context, keys []string) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(deletesAtOnce)
	for i := 0; i < len(keys) && running.Err() == nil; i++ {
		group.Go(func() error {
			err := b.send(running, keys[i], func(client minio.Core) error {
				return client.RemoveObject(running, b.address.Bucket, b.prefix+keys[i], minio.RemoveObjectOptions{})
			})
			if errors.Is(err, ErrNotFound) {
				return nil
			}
			return err
		})
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

func (b *bucket) KeepsVersions(ctx context.Context) (bool, error) {
	var versioning minio.BucketVersioningConfiguration
	err := b.send(ctx, "", func(client minio.Core) (err error) {
		versioning, err = client.GetBucketVersioning(ctx, b.address.Bucket)
		return err
	})
	return versioning.Enabled() || versioning.Suspended(), err
}

// CredentialsProblem returns what is wrong with the credentials of a store that may still work, such as a failed refresh of a
// key that has not expired yet. It returns nil if nothing is.
func CredentialsProblem(s Store) error {
	if b, ok := s.(*bucket); ok {
		return b.keys.lastProblem()
	}
	return nil
}
