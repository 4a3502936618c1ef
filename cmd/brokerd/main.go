// Command brokerd serves the Pulsar binary protocol over ledgers that bookied stores.
package main

import (
	"os"

	"geminga/cmd/internal/brokerd"
)

func main() { os.Exit(brokerd.Program().Main(os.Args[1:])) }
