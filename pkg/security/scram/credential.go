package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base32"
	"errors"
	"fmt"
	"hash"
)

// Mechanism is a name of SASL's.
type Mechanism string

// The mechanisms.
const (
	SHA256 Mechanism = "SCRAM-SHA-256"
	SHA512 Mechanism = "SCRAM-SHA-512"
)

// Mechanisms returns all, in the order of Kafka's numbers for them.
func Mechanisms() []Mechanism { return []Mechanism{SHA256, SHA512} }

// The limits of iterations are Kafka's.
const (
	MinIterations = 4096
	MaxIterations = 16384

	maxSalt     = 1024
	maxPassword = 512
)

// ErrUnacceptable refuses a credential.
var ErrUnacceptable = errors.New("unacceptable credential")

// Credential is what a server keeps of a password. It is not enough to log in with.
type Credential struct {
	Mechanism  Mechanism `json:"mechanism"`
	Iterations int       `json:"iterations"`
	Salt       []byte    `json:"salt"`
	StoredKey  []byte    `json:"storedKey"`
	ServerKey  []byte    `json:"serverKey"`
}

func (m Mechanism) newHash() hash.Hash {
	if m == SHA512 {
		return sha512.New()
	}
	return sha256.New()
}

func (m Mechanism) sum(data []byte) []byte {
	h := m.newHash()
	h.Write(data)
	return h.Sum(nil)
}

func (m Mechanism) sign(key []byte, text string) []byte {
	h := hmac.New(m.newHash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// FromSalted takes what Kafka's admin clients send.
func FromSalted(m Mechanism, iterations int, salt, saltedPassword []byte) (Credential, error) {
	switch size := m.newHash().Size(); {
	case iterations < MinIterations || iterations > MaxIterations:
		return Credential{}, fmt.Errorf("%w: the iterations must be from %d to %d", ErrUnacceptable, MinIterations, MaxIterations)
	case len(salt) == 0 || len(salt) > maxSalt:
		return Credential{}, fmt.Errorf("%w: the salt must have from 1 to %d bytes", ErrUnacceptable, maxSalt)
	case len(saltedPassword) != size:
		return Credential{}, fmt.Errorf("%w: a salted password of %s has %d bytes", ErrUnacceptable, m, size)
	}
	return Credential{
		Mechanism: m, Iterations: iterations, Salt: salt,
		StoredKey: m.sum(m.sign(saltedPassword, "Client Key")), ServerKey: m.sign(saltedPassword, "Server Key"),
	}, nil
}

// FromPassword chooses a new salt.
func FromPassword(m Mechanism, password string) (Credential, error) {
	if password == "" || len(password) > maxPassword {
		return Credential{}, fmt.Errorf("%w: a password has from 1 to %d bytes", ErrUnacceptable, maxPassword)
	}
	return derive(m, MinIterations, []byte(rand.Text()), password)
}

func derive(m Mechanism, iterations int, salt []byte, password string) (Credential, error) {
	salted, err := pbkdf2.Key(m.newHash, password, salt, iterations, m.newHash().Size())
	if err != nil {
		return Credential{}, err
	}
	return FromSalted(m, iterations, salt, salted)
}

// Decoy returns a credential that no password fits. It stands in for an unknown user, who so fails in the same way as a known
// one with a wrong password.
func Decoy(m Mechanism, secret []byte, user string) Credential {
	salt := base32.StdEncoding.WithPadding(base32.NoPadding).AppendEncode(nil, m.sign(secret, user)[:16])
	return Credential{Mechanism: m, Iterations: MinIterations, Salt: salt}
}

// Fits checks a password that a client has sent as it is. It takes some milliseconds.
func (c Credential) Fits(password string) bool {
	shown, err := derive(c.Mechanism, c.Iterations, c.Salt, password)
	return err == nil && hmac.Equal(shown.StoredKey, c.StoredKey)
}
