// Package backups has the commands geminga backup and geminga restore.
//
// The brokers do the work and hold the credentials of the object store. A command starts a job there, shows its progress, and
// reports its result. Interrupting the command does not stop the job.
package backups
