// Command bookied stores ledgers that are replicated through Raft groups, and the metadata of the cluster.
package main

import (
	"os"

	"geminga/cmd/internal/bookied"
)

func main() { os.Exit(bookied.Program().Main(os.Args[1:])) }
