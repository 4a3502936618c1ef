// Package simulation has no code but its test, which runs a whole cluster under faults in virtual time. It needs the build tag
// synctests, with which franz-go waits on channels instead of locks. docs/internals/simulation.md says how to run it.
//
// Three zones each have a real brokerd and a real bookied, started from their settings, and a host for clients. They share one
// testing/synctest bubble, on a network (simnet), disks (simdisk) and an object store (storetest) in memory. A nemesis breaks these
// while workloads use the cluster through its ports, and check what they get.
//
// The frame:
//
//	main_test.go       seeds, and a process for each run
//	run_test.go        one run; actors, which note their steps and fail with a history (history_test.go)
//	tally_test.go      the paths that runs must reach
//	cluster_test.go    zones and settings, in some runs with tls_test.go; daemon_test.go starts, stops and kills a daemon
//	faults_test.go     the nemesis; conditions_test.go says what a client can expect meanwhile
//	clients_test.go    franz-go, remote/client and the admin client; wire_test.go sends what they cannot
//
// The workloads, each with its rule:
//
//	streams_test.go    clients that run all the time, while operator_test.go moves their topics; progress_test.go has the rule
//	team_test.go       short runs of applications beside pkg/model, with a file for each protocol or feature
//	scalable_test.go   such a team with a scalable topic
//	schemas_test.go    and one whose values have a schema that both protocols share
//	access_test.go     grants and ACLs, at each door of doors_test.go
//	limits_test.go     a tenant at its limits
//	space_test.go      what stats report, and what disks and the store hold
//	month_test.go      what expires after days
//
// A new feature gets a step in the table of team_test.go, or a workload of its own, and a path for each thing that must happen for
// its checks to mean anything. A step that has no answer may still take effect until the cluster has been quiet (awaitQuiet).
package simulation
