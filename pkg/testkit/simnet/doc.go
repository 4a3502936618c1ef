// Package simnet is a network in memory for tests in virtual time. It has hosts, processes, ports, streams and datagrams.
//
// A stream behaves as TCP does where a program can tell:
//
//   - A closed port refuses a connection. A host that is off or cut off says nothing, so the caller's deadline decides.
//   - A write returns while the buffer has room, whether or not the bytes can travel.
//   - Bytes that a cut holds back arrive when it is healed. Datagrams are lost.
//   - What was written before Close is still read. A later write to the closed end fails after a round trip.
//   - The end of a process resets its connections. After a power cut the peers hear nothing until the host is back.
//
// Each direction of a link is cut by itself, and the backoff of retransmissions is not modelled.
package simnet
