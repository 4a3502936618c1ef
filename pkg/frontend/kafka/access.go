package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/access"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
	"geminga/pkg/security/scram"
)

// accessCall serves one request about ACLs, SCRAM credentials or quotas. It translates the request for package access, so any
// broker can answer. As in Kafka, each item of a request succeeds or fails by itself. Its methods block.
type accessCall struct {
	Store      *access.Store
	Authorizer *catalog.Authorizer
	Who        auth.Identity
}

var (
	// As a Kafka without an authorizer says, which tools such as MirrorMaker expect and pass over.
	errNoAuthorization = errors.New("ACLs need authorizationEnabled=true on the brokers")
	errMechanism       = errors.New("unknown SCRAM mechanism")
	errDuplicate       = errors.New("the request names the same credential twice")
)

var accessCodeTable = []struct {
	err  error
	code int16
}{
	{authz.ErrDenied, 31},        // CLUSTER_AUTHORIZATION_FAILED
	{errMechanism, 33},           // UNSUPPORTED_SASL_MECHANISM
	{acl.ErrInvalid, 42},         // INVALID_REQUEST
	{quota.ErrInvalid, 42},       // the same
	{access.ErrTooMany, 44},      // POLICY_VIOLATION
	{access.ErrOlderBroker, 44},  // the same
	{errNoAuthorization, 54},     // SECURITY_DISABLED
	{access.ErrNoCredential, 91}, // RESOURCE_NOT_FOUND
	{errDuplicate, 92},           // DUPLICATE_RESOURCE
	{scram.ErrUnacceptable, 93},  // UNACCEPTABLE_CREDENTIAL
}

// codeTimedOut is for the errors of the metadata, after which clients may try again.
const codeTimedOut = 7

func accessResult(err error) (code int16, message *string) {
	if err == nil {
		return 0, nil
	}
	message = new(fmt.Sprintf("%.1000s", err))
	for _, c := range accessCodeTable {
		if errors.Is(err, c.err) {
			return c.code, message
		}
	}
	return codeTimedOut, message
}

func (c accessCall) authorize(ctx context.Context, need authz.Need) error {
	return c.Authorizer.Authorize(ctx, c.Who, authz.Request{Need: need})
}

// serveAccess is serve for the requests about ACLs, users and quotas.
func serveAccess[R kmsg.Request](least, most int16, handle func(accessCall, context.Context, R) kmsg.Response) apiKey {
	return serve(least, most, func(ctx context.Context, c *client, req R) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, adminPatience)
		defer cancel()
		records, who := c.front.core.Catalog, c.identity
		return handle(accessCall{Store: records.Access, Authorizer: records.Authorizer, Who: who}, ctx, req)
	})
}
