// Package doctor is geminga doctor, which compares a running cluster with the checklist of docs/operating/production.md.
//
// It first gathers facts: one broker's overview, the reports that this broker collects from all daemons, and whether the brokers'
// advertised addresses answer here. Each check is then a pure function of those facts. What could not be asked is a finding too,
// so that silence never passes for health.
package doctor
