package auth

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"geminga/pkg/security/scram"
)

// Users are those whose credentials are stored in the cluster.
type Users interface {
	// HasUsers does not block.
	HasUsers() bool
	// Credential returns a user's credential for the first of the mechanisms that it has, or else a scram.Decoy.
	Credential(ctx context.Context, user string, mechanisms ...scram.Mechanism) (scram.Credential, error)
}

// errNoUsers says that a password is to be treated as if there were no provider for it.
var errNoUsers = errors.New("the cluster stores no users")

// storedUsers lets the users of SCRAM show their passwords as they are, where a protocol has no SCRAM.
type storedUsers struct {
	Users
	hashing hashingSlots
}

// AcceptUsers adds the cluster's users to those of the providers.
func (a *Authenticator) AcceptUsers(users Users) {
	a.users.Store(&storedUsers{users, newHashingSlots()})
}

func (*storedUsers) Name() string   { return nameStored }
func (*storedUsers) Method() string { return MethodBasic }

func (u *storedUsers) Authenticate(ctx context.Context, c Credentials) (Principal, error) {
	user, password, ok := strings.Cut(c.Data, ":")
	credential, err := u.Credential(ctx, user, scram.Mechanisms()...)
	switch {
	case err != nil:
		return Principal{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	case !u.HasUsers():
		return Principal{}, errNoUsers
	case !ok || len(c.Data) > maxBasic:
		return Principal{}, errNoPassword
	}
	if err := u.hashing.check(ctx, func() bool { return credential.Fits(password) }); err != nil {
		return Principal{}, err
	}
	return Principal{Role: user}, nil
}

// AfterSCRAM returns the identity of a user whose exchange has ended with the given result. It needs AcceptUsers.
func (a *Authenticator) AfterSCRAM(user string, result error) (Identity, error) {
	a.counters.count(a.users.Load(), Principal{Role: user}, result)
	if result != nil {
		return Identity{}, result
	}
	return a.checkProxy(Identity{Role: user, Method: MethodBasic, StoredUser: true})
}
