// Package reclaim gives the space of deleted ledgers back: it copies what is live out of sparse segments of the journal and
// recycles them. Entries go only after their deletion was committed, a copy is durable before its original goes
// (TestReclaimCrash), and a group whose index cannot be read keeps everything.
package reclaim
