// Package backups has the commands geminga backup, geminga restore and geminga stores.
//
// The brokers do the work and hold the credentials of the object store. A command starts a job there, shows its progress, and
// reports its result. Interrupting the command does not stop the job.
package backups
