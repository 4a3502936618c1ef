// Package brokerd is the commands of that program. Its server opens what the settings ask for, and joins the parts: the client of the
// bookies, the broker with its front ends, the web ports and gossip. Run takes the network and the object stores from a Host, so
// package simulation runs the same code as production.
package brokerd
