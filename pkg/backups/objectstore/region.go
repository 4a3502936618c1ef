package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// regionalClient signs its requests for one region. If that is empty, it asks the server before its first request.
type regionalClient struct {
	minio.Core
	region string
}

// firstRegion returns the region to begin with. Most servers other than Amazon's accept us-east-1, and not all of them answer
// GetBucketLocation, so they are asked only after they have refused a request.
func (b *bucket) firstRegion() string {
	if b.address.Region != "" || b.address.Endpoint == "" {
		return b.address.Region
	}
	return cmp.Or(s3utils.GetRegionFromURL(url.URL{Host: b.host}), "us-east-1")
}

func (b *bucket) newClient(region string) (*regionalClient, error) {
	options := b.options
	options.Region = region
	client, err := minio.NewCore(b.host, &options)
	if err != nil {
		return nil, err
	}
	return &regionalClient{*client, region}, nil
}

// inRegion makes a request. If the address has no region and the server wants another one, it repeats the request for that
// region, and keeps to it from then on.
func (b *bucket) inRegion(ctx context.Context, request func(minio.Core) error) error {
	client := b.client.Load()
	err := request(client.Core)
	region, suspect := regionInRefusal(err)
	if !suspect || client.region == "" {
		return err
	}
	if b.address.Region != "" {
		if region != "" && region != client.region {
			return fmt.Errorf("%w (the address has region=%s, and the server wants %s)", err, client.region, region)
		}
		return err
	}
	if region == "" {
		region = b.askForRegion(ctx)
	}
	if region == "" || region == client.region {
		return fmt.Errorf("%w (signed for the region %s; the address can name another with region=)", err, client.region)
	}
	other, failed := b.newClient(region)
	if failed != nil {
		return err
	}
	err = request(other.Core)
	if err == nil || minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		b.client.Store(other)
	}
	return err
}

// askForRegion returns an empty string if the server does not tell.
func (b *bucket) askForRegion(ctx context.Context) string {
	client, err := b.newClient("")
	if err != nil {
		return ""
	}
	region, _ := client.GetBucketLocation(ctx, b.address.Bucket)
	return region
}

var expectedRegion = regexp.MustCompile(`expecting '([\w-]+)'`)

// regionInRefusal reports whether a wrong region may have caused an error, and returns the region that the error names, if any.
func regionInRefusal(err error) (region string, suspect bool) {
	var answer minio.ErrorResponse
	if !errors.As(err, &answer) {
		return "", false
	}
	region = answer.Region
	if match := expectedRegion.FindStringSubmatch(answer.Message); match != nil {
		region = match[1]
	}
	switch answer.Code {
	case minio.AuthorizationHeaderMalformed, minio.InvalidRegion, minio.SignatureDoesNotMatch, "IllegalLocationConstraintException":
		return region, true
	}
	return region, answer.StatusCode == http.StatusMovedPermanently || answer.StatusCode == http.StatusTemporaryRedirect
}
