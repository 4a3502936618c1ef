package install

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

var machines = flag.String("machines", "", "directory that keeps a minimal Debian and its Go build cache between runs")

// TestEmptyMachine runs each script of testdata as root of a machine of its own, which has no network and forgets all changes.
func TestEmptyMachine(t *testing.T) {
	if *machines == "" {
		t.Skip("needs -machines (make campaign WHAT=install)")
	}
	if os.Geteuid() != 0 {
		t.Fatal("systemd-nspawn needs root")
	}
	image, cache := filepath.Join(*machines, "machine"), filepath.Join(*machines, "cache")
	check(t, os.MkdirAll(cache, 0o755))
	if _, err := os.Stat(image); err != nil {
		run(t, "mmdebstrap", "--variant=apt", "--include=systemd,systemd-sysv,dbus,make,git,zsh,fish,bash-completion,mandoc",
			"stable", image+".new")
		check(t, os.Rename(image+".new", image))
	}
	given := t.TempDir()
	run(t, "make", "-o", "stage", "package", "DIST="+given)
	run(t, "git", "clone", "--quiet", "--bare", "--depth=1", "file://"+repository, given+"/geminga.git")
	run(t, "cp", "-R", "integration/deploy/install/testdata/.", given)
	run(t, "cp", self(t), given+"/client")
	run(t, "chmod", "-R", "a+rX", given)
	for _, way := range []string{"deb", "tarball", "clone"} {
		t.Run(way, func(t *testing.T) {
			flags := []string{"--directory=" + image, "--bind-ro=" + given + ":/given"}
			if way == "clone" {
				flags = append(flags, "--bind="+cache+":/cache",
					"--bind-ro="+run(t, "go", "env", "GOROOT")+":/usr/local/go", "--bind-ro="+run(t, "go", "env", "GOMODCACHE")+":/modules")
			}
			t.Log(run(t, "nsenter", "--all", "--target", boot(t, flags),
				"env", "-i", "HOME=/root", "LANG=C.UTF-8", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "bash", "/given/"+way+".sh"))
		})
	}
}

// boot returns the process id of the machine's systemd.
func boot(t *testing.T, flags []string) (pid string) {
	cmd := exec.Command("systemd-nspawn",
		append(flags, "--boot", "--volatile=overlay", "--private-network", "--register=no", "--keep-unit",
			"--machine=geminga-test", "--console=passive", "--link-journal=no", "--quiet")...)
	cmd.Stderr = os.Stderr
	check(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
	})
	eventually(t, func() error {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid))
		for _, pid = range strings.Fields(string(children)) {
			if name, _ := os.ReadFile("/proc/" + pid + "/comm"); string(name) == "systemd\n" {
				_, err := try("nsenter", "--all", "--target", pid, "systemctl", "is-active", "multi-user.target")
				return err
			}
		}
		return fmt.Errorf("%s has not started systemd", cmd)
	})
	return pid
}

func self(t *testing.T) string {
	path, err := os.Executable()
	check(t, err)
	return path
}
