// Package migrate has the commands that move a running Pulsar to a Geminga: plan, copy, status, verify, finish and cancel. It
// reads the flags, turns contexts into the records by which the two clusters reach each other, and prints.
// pkg/remote/migration does the work, and docs/operating/migrating.md is the guide.
package migrate
