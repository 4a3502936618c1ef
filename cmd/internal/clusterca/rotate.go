package clusterca

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
)

// The steps of a change of the CA and the gossip key. Nodes that are one step apart understand each other.
const (
	Trust  = "trust"  // make a new generation, and accept it too
	Switch = "switch" // use the new one
	Drop   = "drop"   // no longer accept the old one
)

// Steps returns the step that was taken last, and the one that follows.
func (a *Authority) Steps() (last, next string) {
	switch {
	case a.state.Other == 0:
		return Drop, Trust
	case a.state.Other > a.state.Signer:
		return Trust, Switch
	}
	return Switch, Drop
}

// Rotate takes the next step, or completes the last one.
func (a *Authority) Rotate(step string) error {
	nodes, err := a.Nodes()
	if err != nil {
		return err
	}
	if last, next := a.Steps(); step == next {
		err = a.advance(nodes)
	} else if step != last {
		err = fmt.Errorf("the next step is %q, not %q", next, step)
	}
	for i := 0; err == nil && i < len(nodes); i++ {
		if err = a.writeShared(filepath.Join(a.dir, nodes[i].Name)); err == nil && !a.signed(nodes[i]) {
			err = a.Renew(nodes[i])
		}
	}
	return err
}

func (a *Authority) advance(nodes []Node) error {
	last, next := a.Steps()
	for _, n := range nodes {
		if !a.signed(n) || !a.holds(n, TrustFile, a.trust) || !a.holds(n, KeyringFile, a.keys) {
			return fmt.Errorf("the files of %s are not those of the step %q: repeat that first", n.Name, last)
		}
	}
	s := a.state
	switch next {
	case Trust:
		s.Other = s.Signer + 1
		if err := a.generate(s.Other); err != nil {
			return err
		}
	case Switch:
		s.Signer, s.Other = s.Other, s.Signer
	case Drop:
		s.Other = 0
	}
	return a.save(s)
}

// signed reports whether a node's certificate, expired or not, is of the CA that signs now.
func (a *Authority) signed(n Node) bool {
	_, err := n.Cert.Verify(x509.VerifyOptions{
		Roots: a.signer.Pool(), CurrentTime: n.Cert.NotBefore, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err == nil
}

func (a *Authority) holds(n Node, file string, want []byte) bool {
	has, err := os.ReadFile(filepath.Join(a.dir, n.Name, file))
	return err == nil && bytes.Equal(has, want)
}
