package naming

// CompactionSubscription is the subscription that Pulsar's compactor uses. As in Pulsar, deleting it deletes the compacted
// ledger.
const CompactionSubscription = "__compaction"
