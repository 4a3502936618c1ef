package certs

import (
	"crypto/x509"
	"slices"

	"geminga/pkg/sys/selfreport"
)

// Describe returns the chain in use, the trusted CA that has signed it, and the one that expires last. The other CAs of a file
// may have been replaced. The source may be nil.
func (s *Source) Describe() (all []selfreport.Certificate) {
	if s == nil {
		return nil
	}
	add := func(file string, c *x509.Certificate, stale bool) {
		all = append(all, selfreport.Certificate{
			File: file, Subject: c.Subject.String(), NotBefore: c.NotBefore, NotAfter: c.NotAfter, Stale: stale,
		})
	}
	var top *x509.Certificate
	if pair := s.Certificate(); pair != nil {
		for _, der := range pair.Certificate {
			if c, err := x509.ParseCertificate(der); err == nil {
				add(s.opts.CertFile, c, s.pair.stale.Load())
				top = c
			}
		}
	}
	if b := s.trust.value.Load(); b != nil {
		last := slices.MaxFunc(b.cas, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		for _, ca := range b.cas {
			if ca == last || top != nil && top.CheckSignatureFrom(ca) == nil {
				add(s.opts.TrustFile, ca, s.trust.stale.Load())
			}
		}
	}
	return all
}
