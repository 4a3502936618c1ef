// Package sweep applies TTL, retention, quotas, expiry, compaction and the deletion of inactive topics to the topics that nobody
// has open, and knows their backlogs for the metrics.
//
// It works from the summary that a topic stores when it closes, and opens a topic only when a policy is due. The summary never
// decides what is deleted: the open topic does.
package sweep
