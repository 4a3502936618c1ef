package scram

import (
	"crypto/pbkdf2"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"testing"
)

// The values are those of the example in RFC 7677.
func TestTheExchangeOfTheStandard(t *testing.T) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	credential, _ := derive(SHA256, 4096, salt, "pencil")
	e, _ := Begin("n,,n=user,r=rOprNGfwEbeRWgbNEkqO")
	e.serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	e.Challenge(credential)
	got, err := e.Finish("c=biws,r=rOprNGfwEbeRWgbNEkqO" + e.serverNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
	if got != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Fatal(got, err)
	}
}

func TestLastMessages(t *testing.T) {
	for _, m := range Mechanisms() {
		known, _ := FromPassword(m, "right")
		for _, c := range []struct {
			credential        Credential
			password, message string
			want              error
		}{
			{known, "right", "c=biws,r=CS", nil},
			{known, "right", "c=biws,r=CCS", nil}, // librdkafka's
			{known, "right", "c=biws,r=Cold", ErrMalformed},
			{known, "right", "c=biws,r=xCS", ErrMalformed},
			{known, "right", "c=eSws,r=CS", ErrMalformed},
			{known, "wrong", "c=biws,r=CS", ErrProof},
			{Decoy(m, []byte("secret"), "u"), "", "c=biws,r=CS", ErrProof},
		} {
			e, _ := Begin("n,,n=u,r=C")
			e.serverNonce = "S"
			signed := "n=u,r=C," + e.Challenge(c.credential) + "," + c.message
			salted, _ := pbkdf2.Key(m.newHash, c.password, c.credential.Salt, MinIterations, m.newHash().Size())
			proof := m.sign(salted, "Client Key")
			subtle.XORBytes(proof, proof, m.sign(m.sum(proof), signed))
			if _, err := e.Finish(c.message + ",p=" + base64.StdEncoding.EncodeToString(proof)); !errors.Is(err, c.want) {
				t.Errorf("%s, %s with the password %q: %v", m, c.message, c.password, err)
			}
			if c.credential.Fits(c.password) != (c.password == "right") || len(c.credential.Salt) != len(known.Salt) {
				t.Errorf("%s: the password %q, or the size of its salt", m, c.password)
			}
		}
	}
}

func TestFirstMessages(t *testing.T) {
	for message, user := range map[string]string{
		"n,,n=a=2Cb=3D2C,r=x": "a,b=2C", "y,a=u,n=u,r=x,more=1": "u",
		"n,a=root,n=u,r=x": "", "p=tls-unique,,n=u,r=x": "", "n,,n=u,r=": "", "n,,m=1,n=u,r=x": "", "n,,n=u,r=x,tokenauth=true": "", "": "",
	} {
		if e, err := Begin(message); (err != nil) != (user == "") || err == nil && e.User != user {
			t.Errorf("%q: %+v, %v", message, e, err)
		}
	}
}
