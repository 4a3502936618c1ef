package auth

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"geminga/pkg/sys/textfile"
)

// maxBasic bounds user:password, since MD5 crypt reads the password about two thousand times.
const maxBasic = 1024

type basicProvider struct {
	hashes  map[string]string // by user
	decoy   string            // checked for unknown users, so that the time taken does not tell who is known
	hashing hashingSlots
}

// hashingSlots is a semaphore: the hashing of passwords gets at most half of the processors.
type hashingSlots chan struct{}

func newHashingSlots() hashingSlots { return make(hashingSlots, max(1, runtime.GOMAXPROCS(0)/2)) }

func (s hashingSlots) check(ctx context.Context, fits func() bool) error {
	select {
	case s <- struct{}{}:
		defer func() { <-s }()
	case <-ctx.Done():
		return fmt.Errorf("%w: too many passwords wait", ErrUnavailable)
	}
	if !fits() {
		return errPassword
	}
	return nil
}

// NewBasic returns the provider of the users in an htpasswd file.
func NewBasic(source string) (Provider, error) {
	if source == "" {
		return nil, errors.New(nameBasic + " needs basicAuthConf")
	}
	content, err := readSource(source)
	if err != nil {
		return nil, fmt.Errorf("basicAuthConf: %w", err)
	}
	p := &basicProvider{hashes: map[string]string{}, hashing: newHashingSlots()}
	known := regexp.MustCompile(`^(\$apr1\$[^$]{1,8}\$[./0-9A-Za-z]{22}|\$2[aby]\$\d\d\$[./0-9A-Za-z]{53}|[./0-9A-Za-z]{13})$`)
	for i, line := range strings.Split(string(textfile.Clean(content)), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		user, hash, _ := strings.Cut(line, ":")
		if user == "" || !known.MatchString(hash) {
			return nil, fmt.Errorf("basicAuthConf: line %d is not user:hash as htpasswd writes it with -B, -m or -d", i+1)
		}
		p.hashes[user], p.decoy = hash, hash
	}
	if len(p.hashes) == 0 {
		return nil, errors.New("basicAuthConf names no user")
	}
	return p, nil
}

func (*basicProvider) Name() string   { return nameBasic }
func (*basicProvider) Method() string { return MethodBasic }

func (p *basicProvider) Authenticate(ctx context.Context, c Credentials) (Principal, error) {
	user, password, ok := strings.Cut(c.Data, ":")
	if !ok || len(c.Data) > maxBasic {
		return Principal{}, errNoPassword
	}
	hash, known := p.hashes[user]
	if !known {
		hash = p.decoy
	}
	if err := p.hashing.check(ctx, func() bool { return matches(hash, password) && known }); err != nil {
		return Principal{}, err
	}
	return Principal{Role: user}, nil
}

func matches(hash, password string) bool {
	var computed string
	switch {
	case strings.HasPrefix(hash, "$2"):
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	case strings.HasPrefix(hash, apr1Prefix):
		computed = md5Crypt(password, strings.Split(hash, "$")[2])
	default:
		computed = desCrypt(password, hash[:2])
	}
	return subtle.ConstantTimeCompare([]byte(computed), []byte(hash)) == 1
}
