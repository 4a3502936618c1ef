// Package maven fetches the jars of the Java programs that Geminga is tested and measured beside. It needs mvn and Java.
package maven

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
)

// Classpath returns the jars that pom depends on. It keeps their list in dir, and runs Maven, with args, only if there is none.
func Classpath(ctx context.Context, dir string, pom []byte, args ...string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	listed := filepath.Join(dir, "classpath")
	if _, err := os.Stat(listed); err != nil {
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "pom.xml"), pom, 0o644)); err != nil {
			return "", err
		}
		mvn := exec.CommandContext(ctx, "mvn", append(args, "--batch-mode", "--quiet", "--file", filepath.Join(dir, "pom.xml"),
			"-Dmdep.outputFile="+listed, "dependency:build-classpath")...)
		if out, err := mvn.CombinedOutput(); err != nil {
			return "", fmt.Errorf("fetch %s with Maven: %w\n%s", filepath.Base(dir), err, out)
		}
	}
	classpath, err := os.ReadFile(listed)
	return string(classpath), err
}

// Java21 returns a java of version 21 or later from where Linux distributions install theirs, or else the one on the PATH.
func Java21() string {
	releases, _ := filepath.Glob("/usr/lib/jvm/*/release")
	for _, release := range releases {
		text, _ := os.ReadFile(release)
		if m := regexp.MustCompile(`JAVA_VERSION="(\d+)`).FindSubmatch(text); m != nil {
			if major, _ := strconv.Atoi(string(m[1])); major >= 21 {
				return filepath.Join(filepath.Dir(release), "bin", "java")
			}
		}
	}
	return "java"
}
