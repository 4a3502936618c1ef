package scram

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Errors of an exchange. They quote nothing of the client's messages.
var (
	ErrMalformed = errors.New("the SCRAM message is malformed")
	ErrProof     = errors.New("unknown user or wrong password")
	ErrOtherUser = errors.New("the authorization id is not that of the user who logs in")
)

// Exchange is one login.
type Exchange struct {
	User string

	header      string // which the last message repeats
	clientNonce string
	serverNonce string
	signed      string // the messages so far
	credential  Credential
}

// Begin reads the client's first message.
func Begin(message string) (*Exchange, error) {
	fields := strings.Split(message, ",")
	if len(fields) < 4 || fields[0] != "n" && fields[0] != "y" {
		return nil, fmt.Errorf("%w, or asks for channel binding", ErrMalformed)
	}
	user, hasUser := strings.CutPrefix(fields[2], "n=")
	nonce, hasNonce := strings.CutPrefix(fields[3], "r=")
	switch {
	case !hasUser || !hasNonce || user == "" || nonce == "":
		return nil, ErrMalformed
	case fields[1] != "" && fields[1] != "a="+user:
		return nil, ErrOtherUser
	case slices.Contains(fields[4:], "tokenauth=true"):
		return nil, errors.New("there are no delegation tokens")
	}
	header := fields[0] + "," + fields[1] + ","
	return &Exchange{User: Unescape(user), header: header, clientNonce: nonce, serverNonce: rand.Text(), signed: message[len(header):]}, nil
}

// Unescape reads a name in a message of SASL's.
func Unescape(name string) string { return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(name) }

// Challenge returns the server's first message.
func (e *Exchange) Challenge(c Credential) string {
	message := fmt.Sprintf("r=%s%s,s=%s,i=%d", e.clientNonce, e.serverNonce, base64.StdEncoding.EncodeToString(c.Salt), c.Iterations)
	e.credential = c
	e.signed += "," + message
	return message
}

// Finish checks the client's proof, and returns the server's.
func (e *Exchange) Finish(message string) (string, error) {
	rest, encoded, _ := strings.Cut(message, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	fields := strings.Split(rest, ",")
	if err != nil || len(fields) < 2 || fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(e.header)) {
		return "", ErrMalformed
	}
	if nonces := e.clientNonce + e.serverNonce; fields[1] != "r="+nonces && fields[1] != "r="+e.clientNonce+nonces {
		return "", fmt.Errorf("%w: it has the nonce of another login", ErrMalformed)
	}
	c, signed := e.credential, e.signed+","+rest
	clientKey := c.Mechanism.sign(c.StoredKey, signed)
	if len(proof) != len(clientKey) {
		return "", ErrMalformed
	}
	subtle.XORBytes(clientKey, clientKey, proof)
	if !hmac.Equal(c.Mechanism.sum(clientKey), c.StoredKey) {
		return "", ErrProof
	}
	return "v=" + base64.StdEncoding.EncodeToString(c.Mechanism.sign(c.ServerKey, signed)), nil
}
