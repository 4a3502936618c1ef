// Package pendingack holds the acknowledgements that open transactions have made on one subscription. It does no I/O.
//
// A message is pending in one transaction at most. A transaction may repeat its own acknowledgements, because clients do. The
// subscription does not deliver pending messages; it acknowledges them at a commit, and delivers them again after an abort.
//
// Every change returns a note. The notes since the last Encode, appended to its result, decode to the same State. The
// subscription's cursor stores them in its own records, so a commit and its acknowledgements become durable together.
package pendingack
