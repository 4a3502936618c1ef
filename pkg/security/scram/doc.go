// Package scram is the server's side of SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802), as Kafka's clients speak them: without channel
// binding, and without SASLprep. It does no I/O.
//
//	client-first  n,,n=USER,r=NONCE        Begin
//	server-first  r=NONCES,s=SALT,i=COUNT  Exchange.Challenge
//	client-final  c=biws,r=NONCES,p=PROOF  Exchange.Finish
//	server-final  v=SIGNATURE
//
// Libraries demand that the last nonce is exactly the server's, and so refuse librdkafka before 2.6.1, which repeats its own in
// front of it.
package scram
