package version

import (
	"runtime/debug"
	"testing"
)

func TestBuildNamesItsCommit(t *testing.T) {
	const commit = "1a2b3c4d5e6f7a8b9c0d1a2b3c4d5e6f7a8b9c0d"
	for want, settings := range map[Build][]debug.BuildSetting{
		{release, "unknown"}:                      nil,
		{release + "+1a2b3c4d5e6f", commit}:       {{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: "false"}},
		{release + "+1a2b3c4d5e6f.dirty", commit}: {{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: "true"}},
	} {
		if got := buildOf(settings); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
