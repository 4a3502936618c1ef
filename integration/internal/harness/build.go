package harness

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
)

// BuildOlder returns a directory with the daemons of an earlier build. from is such a directory, or a commit of the repository
// source, which is then built in dir.
func BuildOlder(ctx context.Context, source, from, dir string) (string, error) {
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		return from, nil
	}
	log.Printf("building %s", from)
	archive := filepath.Join(dir, "source.tar")
	if err := Execute(exec.CommandContext(ctx, "git", "-C", source, "archive", "-o", archive,
		"--end-of-options", from)); err != nil {
		return "", err
	}
	if err := Execute(exec.CommandContext(ctx, "tar", "-C", dir, "-xf", archive)); err != nil {
		return "", err
	}
	return dir, BuildDaemons(ctx, dir, dir)
}

// BuildDaemons builds bookied and brokerd of the repository source into dir.
func BuildDaemons(ctx context.Context, source, dir string, flags ...string) error {
	args := append([]string{"build", "-C", source, "-trimpath", "-buildvcs=false", "-pgo=off", "-o", dir + "/"}, flags...)
	cmd := exec.CommandContext(ctx, "go", append(args, "./cmd/bookied", "./cmd/brokerd")...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	return Execute(cmd)
}

// Execute runs a command. If it fails, the error has its output.
func Execute(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}
