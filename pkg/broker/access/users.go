package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"geminga/pkg/security/acl"
	"geminga/pkg/security/scram"
	"geminga/pkg/storage/metadata"
)

// ErrNoCredential says that a user does not exist, or lacks a mechanism.
var ErrNoCredential = errors.New("no such user or credential")

const (
	maxUserName = 500
	// loginPatience bounds the wait for the newest passwords. Without the metadata, users log in with those that the broker has.
	loginPatience = time.Second
)

// User is a role that logs in with a password. It exists while it has a credential.
type User struct {
	Name        string             `json:"name"`
	Credentials []scram.Credential `json:"credentials"`
}

// UserChange sets and deletes credentials of one user, all or none.
type UserChange struct {
	Name      string
	Set       []scram.Credential
	Delete    []scram.Mechanism
	DeleteAll bool
}

func (s *Store) applyUserLocked(item metadata.Item) error {
	delete(s.mu.users, item.Key)
	if item.Version == 0 {
		s.revocations.Add(1)
		return nil
	}
	var u User
	if err := decode(item, &u); err != nil {
		return err
	}
	s.mu.users[item.Key] = u
	return nil
}

func (s *Store) user(name string) (u User, all int) {
	key := keyOf(UsersPrefix, name)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.users[key], len(s.mu.users)
}

// HasUser does not block.
func (s *Store) HasUser(name string) bool {
	u, _ := s.user(name)
	return len(u.Credentials) > 0
}

// HasUsers implements auth.Users.
func (s *Store) HasUsers() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.mu.users) > 0
}

// Credential implements auth.Users.
func (s *Store) Credential(ctx context.Context, name string, mechanisms ...scram.Mechanism) (scram.Credential, error) {
	ctx, cancel := context.WithTimeout(ctx, loginPatience)
	defer cancel()
	if err := s.CatchUp(ctx); err != nil && !s.usable.Load() {
		return scram.Credential{}, err
	}
	u, _ := s.user(name)
	for _, m := range mechanisms {
		if i := slices.IndexFunc(u.Credentials, func(c scram.Credential) bool { return c.Mechanism == m }); i >= 0 {
			return u.Credentials[i], nil
		}
	}
	return scram.Decoy(mechanisms[0], s.decoySecret, name), nil
}

// Users returns all, sorted. The caller must show nobody their salts and keys.
func (s *Store) Users(ctx context.Context) ([]User, error) {
	if err := s.meta.Retry(ctx, s.CatchUp); err != nil {
		return nil, err
	}
	s.mu.RLock()
	all := slices.Collect(maps.Values(s.mu.users))
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b User) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

// ChangeUser also creates and deletes one.
func (s *Store) ChangeUser(ctx context.Context, c UserChange) error {
	if strings.TrimSpace(c.Name) == "" || c.Name == acl.Wildcard || len(c.Name) > maxUserName || !utf8.ValidString(c.Name) {
		return fmt.Errorf("%w: a user needs a name other than *, of up to %d bytes of UTF-8", scram.ErrUnacceptable, maxUserName)
	}
	repeated := false // the first attempt may have deleted the credential without an answer
	return s.change(ctx, func() ([]metadata.Operation, error) {
		before, users := s.user(c.Name)
		after, found := c.applyTo(before)
		if !found && !repeated {
			return nil, fmt.Errorf("%w: %.200q", ErrNoCredential, c.Name)
		}
		repeated = true
		switch key := keyOf(UsersPrefix, c.Name); {
		case len(after.Credentials) == 0:
			return []metadata.Operation{metadata.Delete(key)}, nil
		case len(before.Credentials) == 0 && users >= MaxRecords:
			return nil, ErrTooMany
		default:
			return []metadata.Operation{put(key, after)}, nil
		}
	})
}

// applyTo also reports whether the user had all that is deleted.
func (c UserChange) applyTo(before User) (after User, found bool) {
	if c.DeleteAll {
		return User{}, len(before.Credentials) > 0
	}
	byMechanism := map[scram.Mechanism]scram.Credential{}
	for _, credential := range slices.Concat(before.Credentials, c.Set) {
		byMechanism[credential.Mechanism] = credential
	}
	after.Name, found = c.Name, true
	for _, m := range scram.Mechanisms() {
		credential, has := byMechanism[m]
		if slices.Contains(c.Delete, m) {
			found = found && has
		} else if has {
			after.Credentials = append(after.Credentials, credential)
		}
	}
	return after, found
}
