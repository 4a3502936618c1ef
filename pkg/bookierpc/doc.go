// Package bookierpc is what all callers of a bookie share, brokers and other bookies: the meaning of the result codes, and
// the client of the metadata service. Callers differ only in how they find the leader, which is their Route.
//
// A call follows the leader until it is settled or its context ends. If any attempt may have been carried out, the error
// is ledger.ErrUnknown, and a transaction is sent again only if the caller says that it may be.
package bookierpc
