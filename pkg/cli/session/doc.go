// Package session is what all commands of geminga share: the flags that choose a cluster, the clients, the names of topics and
// their completion, the question before something is destroyed, and the way from an error to an exit code and a hint.
//
// A Session serves one run of one command. It reads no file and connects to nothing until the command needs it.
package session
