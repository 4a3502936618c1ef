// Package accessadmin serves Kafka's requests about ACLs, SCRAM credentials and quotas. It translates them for package access, so
// any broker can answer.
package accessadmin
