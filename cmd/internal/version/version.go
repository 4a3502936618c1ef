// Package version says what a binary was made from.
package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// release is the version of this source tree.
const release = "0.5.0"

// Build says what a binary was made from.
type Build struct {
	Version string // the release, and the commit if it is known: 0.5.0+1a2b3c4d5e6f
	Commit  string // in full; "unknown" for a build outside a Git checkout
}

// ThisBuild describes the running binary.
func ThisBuild() Build {
	if info, ok := debug.ReadBuildInfo(); ok {
		return buildOf(info.Settings)
	}
	return buildOf(nil)
}

func buildOf(settings []debug.BuildSetting) Build {
	values := map[string]string{}
	for _, s := range settings {
		values[s.Key] = s.Value
	}
	commit := values["vcs.revision"]
	if commit == "" {
		return Build{release, "unknown"}
	}
	b := Build{fmt.Sprintf("%s+%.12s", release, commit), commit}
	if values["vcs.modified"] == "true" {
		b.Version += ".dirty"
	}
	return b
}

func (b Build) String() string {
	return fmt.Sprintf("%s (commit %s, %s, %s/%s)", b.Version, b.Commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
