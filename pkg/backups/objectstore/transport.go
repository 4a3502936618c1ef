package objectstore

import (
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// transport looks at the answers of S3 for what its client does not pass on.
type transport struct{ next http.RoundTripper }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	succeeded := answer.StatusCode < http.StatusMultipleChoices
	if succeeded || answer.StatusCode == http.StatusNotFound { // some servers say so when a deleted object was gone already
		ReportProgress(r.Context())
	}
	asked := r.Header.Get(encrypt.SseGenericHeader)
	if succeeded && asked != "" && answer.Header.Get(encrypt.SseGenericHeader) != asked {
		_ = answer.Body.Close()
		return nil, fmt.Errorf("the server has not confirmed sse=%s, so it may not support this encryption", asked)
	}
	return answer, nil
}
