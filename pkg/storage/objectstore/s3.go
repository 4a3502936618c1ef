package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3 asks for it to detect damage on the way
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Credentials say how to sign requests to S3. Without a key they come from AWS's variables of the environment, or else from its
// file of credentials.
type Credentials struct {
	KeyID, Secret string
	// FromCloud also lets the client ask for the role of its pod or machine, which may call the cloud's metadata service.
	FromCloud bool
}

func (c Credentials) providers(profile string) []credentials.Provider {
	switch {
	case profile != "":
		return []credentials.Provider{&credentials.FileAWSCredentials{Profile: profile}}
	case c.KeyID != "":
		key := credentials.Value{AccessKeyID: c.KeyID, SecretAccessKey: c.Secret, SignerType: credentials.SignatureV4}
		return []credentials.Provider{&credentials.Static{Value: key}}
	case c.FromCloud:
		return []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{}}
	}
	return []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}
}

// s3Tries is small because every caller tries again later, and should learn the reason soon.
const s3Tries = 3

type bucket struct {
	client       minio.Core
	name, prefix string
}

func openS3(a Address, c Credentials) (Store, error) {
	host, secure, err := a.host()
	if err != nil {
		return nil, err
	}
	region := a.Region
	if a.Endpoint != "" {
		region = cmp.Or(region, "us-east-1")
	}
	client, err := minio.New(host, &minio.Options{
		Creds: credentials.NewChainCredentials(c.providers(a.Profile)), Secure: secure, Region: region, MaxRetries: s3Tries,
	})
	if err != nil {
		return nil, err
	}
	b := &bucket{client: minio.Core{Client: client}, name: a.Bucket}
	if a.Prefix != "" {
		b.prefix = a.Prefix + "/"
	}
	return b, nil
}

// explain adds S3's code and status, which the library's text leaves out.
func explain(err error, key string) error {
	var answer minio.ErrorResponse
	switch {
	case !errors.As(err, &answer):
		return err
	case answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%w: %s", ErrNotFound, key)
	}
	return fmt.Errorf("%d %s: %w", answer.StatusCode, answer.Code, err)
}

func (b *bucket) Put(ctx context.Context, key string, data []byte) error {
	sum := md5.Sum(data) //nolint:gosec // see the import
	_, err := b.client.PutObject(ctx, b.name, b.prefix+key, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	return explain(err, key)
}

func (b *bucket) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	if length > 0 {
		if err := options.SetRange(offset, offset+length-1); err != nil {
			return nil, err
		}
	}
	body, _, _, err := b.client.GetObject(ctx, b.name, b.prefix+key, options)
	return body, explain(err, key)
}

func (b *bucket) List(ctx context.Context, prefix string) (all []Object, _ error) {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, explain(o.Err, prefix)
		}
		if !strings.HasSuffix(o.Key, "/") { // some servers list folders
			all = append(all, Object{strings.TrimPrefix(o.Key, b.prefix), o.Size})
		}
	}
	return all, ctx.Err() // a listing that is cancelled ends without an error
}

func (b *bucket) Delete(ctx context.Context, keys ...string) error {
	objects := make(chan minio.ObjectInfo, len(keys))
	for _, key := range keys {
		objects <- minio.ObjectInfo{Key: b.prefix + key}
	}
	close(objects)
	var first error
	for failed := range b.client.RemoveObjects(ctx, b.name, objects, minio.RemoveObjectsOptions{}) {
		if err := explain(failed.Err, failed.ObjectName); !errors.Is(err, ErrNotFound) {
			first = cmp.Or(first, err)
		}
	}
	return cmp.Or(first, ctx.Err())
}

func (b *bucket) KeepsVersions(ctx context.Context) (bool, error) {
	versioning, err := b.client.GetBucketVersioning(ctx, b.name)
	return versioning.Enabled() || versioning.Suspended(), explain(err, "")
}
