// Package declare has geminga export, diff and apply, which keep a cluster's tenants, namespaces, topics and access rules in YAML
// files.
//
// load reads the files into documents (document.go, decode.go) and checks them without a broker (wanted.go). A planner compares
// them with the cluster and returns steps in phases (plan*.go, prune.go), with the messages that those would delete (losses.go).
// diff prints the steps, and apply runs them. Nothing is kept between two runs but the marks that brokers store with each object
// (policy.Mark, authz.Mark). So a run that was interrupted is simply planned again, and --prune finds only what its owner has
// created and nobody has deleted since.
package declare
