// Command go checks the features of the Go client against a broker, side by side, and prints a verdict for each.
// An argument selects the checks whose name begins with it.
package main

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type checks map[string]func(*session)

func main() {
	all := messagingChecks()
	maps.Copy(all, schemaChecks())
	passed := runAll(all)
	if os.Getenv("KILL_URL") == "" {
		fmt.Println("SKIP reconnect/broker-killed: an outside server cannot be killed")
	} else {
		passed = runAll(checks{"reconnect/broker-killed": reconnect}) && passed
	}
	if !passed {
		os.Exit(1)
	}
}

func runAll(all checks) bool {
	var failed atomic.Bool
	var running sync.WaitGroup
	for name, check := range all {
		if len(os.Args) > 1 && !strings.HasPrefix(name, os.Args[1]) {
			continue
		}
		running.Go(func() {
			if why := run(name, check); why != nil {
				failed.Store(true)
				fmt.Printf("FAIL %s: %.400s\n", name, strings.ReplaceAll(fmt.Sprint(why), "\n", " "))
				return
			}
			fmt.Println("PASS", name)
		})
	}
	running.Wait()
	return !failed.Load()
}

// run returns why the check failed, or nil. Assertions panic.
func run(name string, check func(*session)) any {
	ended := make(chan any, 1)
	go func() {
		defer func() { ended <- recover() }()
		s := newSession(name)
		check(s)
		s.client.Close()
	}()
	select {
	case why := <-ended:
		return why
	case <-time.After(3 * time.Minute):
		return "no end after 3 minutes"
	}
}
