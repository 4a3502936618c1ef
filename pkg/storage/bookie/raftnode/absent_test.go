package raftnode

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/testkit/bubble"
)

func TestFailedCallLastsUntilItsFollowerIsBack(t *testing.T) {
	const at = 3*time.Second + time.Millisecond
	for event, want := range map[string]time.Duration{
		"it answers": at, "another answers": time.Minute, "the replica stops": at, "it is removed": 3500 * time.Millisecond,
	} {
		bubble.Test(t, func(t *testing.T) {
			a := absences{by: map[raft.ServerID]absence{}}
			a.heard("b")
			a.await("b", func() bool {
				t.Error("a follower that has just answered is waited for")
				return false
			}, nil)
			time.Sleep(absentAfter)
			began, closed := time.Now(), make(chan struct{})
			time.AfterFunc(at, func() {
				switch event {
				case "it answers":
					a.heard("b")
				case "another answers":
					a.heard("c")
				case "the replica stops":
					close(closed)
				}
			})
			a.await("b", func() bool { return event != "it is removed" || time.Since(began) < at }, closed)
			if got := time.Since(began); got != want {
				t.Errorf("%s: it waited %v, want %v", event, got, want)
			}
		})
	}
}
