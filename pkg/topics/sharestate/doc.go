// Package sharestate is what a share group of Kafka's has done with the records of one partition. It has no I/O, clock or lock.
//
//	            start                             end
//	  finished    │ acquired  finished  available  │ never delivered
//
//	never delivered ──Acquire──▶ acquired ──accept, reject──▶ finished
//	                              ▲    │                         ▲
//	                      Acquire │    │ release, expiry ────────┘ after the last delivery
//	                            available
//
// With a dead-letter topic, a record that is rejected or has had its last delivery is not finished at once. It waits until
// FinishDeadLetters says that its copy is stored.
//
// Only unfinished records take room, so one that is stuck does not hold up those behind it.
//
// Promises:
//
//   - A record is held by at most one member, and only that member can accept, reject, release or renew it.
//   - A record is finished only by its holder, by Pass, Skip or FinishDeadLetters, or by the end of its last delivery.
//   - Only an isolated claim gets the last two deliveries of a record, and such a claim gets no second record.
//   - Decode gives the state with all locks undone, as if those deliveries had not been made.
package sharestate
