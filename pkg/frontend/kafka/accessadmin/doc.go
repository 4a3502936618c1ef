// Package accessadmin serves Kafka's requests about ACLs, SCRAM credentials and quotas. It translates them for package access, so
// any broker can answer. As in Kafka, each item of a request succeeds or fails by itself. The methods block.
package accessadmin
