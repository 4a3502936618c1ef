// Package fault names the errors of a bookie and decides what follows from them: try again, restart or rebuild one replica, or end
// the process (judge.go), and which code a client gets (codes.go). An error that it does not know ends the process. A replica
// whose Health has failed stays failed, and sends nothing more.
package fault
