package keyspace

import (
	"context"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
)

// Backup is a backup whose keys have been read, and which the features may complete.
type Backup struct {
	Metadata *metastore.Store // of the running cluster, which may have changed since
	Records  map[string][]byte
	Lists    map[string]*ledgerlist.Info
	// Entries returns the reader of one of the lists.
	Entries func(context.Context, *ledgerlist.Info) Entries

	// Outcomes has the transactions that are committed and have not finished, by the keys of the logs that they have written to.
	// Committing has those among them that belong to Kafka clients.
	Outcomes   map[string]ledgerlist.Outcomes
	Committing []KafkaTransaction
}

// Entries passes all entries of a log to a function, until that returns false. An entry is valid only during the call.
type Entries func(each func(ledger.Entry) bool) error

// KafkaTransaction names a transaction as a group knows it.
type KafkaTransaction struct {
	ProducerID int64  `json:"producerId"`
	Serial     uint64 `json:"serial"`
}
