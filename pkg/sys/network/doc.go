// Package network is how a daemon listens and dials inside its cluster, so that a test can put a whole cluster on a network in
// memory (testkit/simnet). Options have a field of the type Network, which is nil in production: the functions of this package then
// use the operating system. Calls that leave the cluster, such as those to object stores and to issuers of tokens, do not pass here.
package network
