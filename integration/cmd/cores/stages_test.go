package main

import (
	"strings"
	"testing"

	"golang.org/x/exp/trace"
)

func TestRolesAndWaits(t *testing.T) {
	for stack, want := range map[string]string{
		"runtime.memmove a/journal.(*writer).write a/journal.(*writer).run a/journal.Open.func1 sync.(*WaitGroup).Go.func1": "journal.writer.run",
		"runtime.scanobject runtime.gcBgMarkWorker": parallel,
		"runtime.futex a/link.Open.func2":           "link.Open.func2",
		"":                                          parallel,
	} {
		if got := roleOf(strings.Fields(stack)); got != want {
			t.Errorf("%q has the role %q", stack, got)
		}
	}
	if _, _, counts := placeOf([]string{"runtime.selectgo", "a/b.run"}); counts {
		t.Error("waiting for work counts")
	}
	how, function, _ := placeOf([]string{"sync.(*Mutex).Unlock", "a/b.(*T).put", "a/b.run"})
	if how != "sync.Mutex.Unlock" || function != "b.T.put" {
		t.Error(how, function)
	}
}

func TestTheRuntimeTakesItsShareAndIsNoStage(t *testing.T) {
	got := stagesOf("d", map[string]map[trace.GoID]int{"loop": {1: 10, 2: 30}, parallel: {0: 60}}, 50)
	if len(got) != 1 || got[0] != (stage{"d", "loop", 2, 20, 15, 30}) {
		t.Errorf("%+v", got)
	}
}
