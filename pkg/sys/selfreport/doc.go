// Package selfreport is what the daemons say of themselves for geminga doctor. It has facts and no judgements, and never a secret
// or a part of a message. Brokers, bookies and the command line may be of different builds, so fields are only ever added.
package selfreport
