// Package tiering has the object stores of a broker. Only its settings name them; policies and backups choose among them.
//
//	Stores      by name, with the Archive that reads from them              stores.go, locate.go
//	State       the cluster's folder, and the stores that it has left       state.go
//	watched     gives each request a deadline, and counts it                watched.go, metrics.go
//	Recognize   makes sure that a store is the one it was                   identity.go
//	History     makes sure that no copy of the cluster shares its folder    history.go, markers.go, decide.go
//	monitor     probes each store, and keeps the cluster's marker there     monitor.go
//	Offload     copies a ledger to a store                                  upload.go
package tiering
