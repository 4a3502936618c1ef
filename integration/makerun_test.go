package integration

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// makeRun runs `make run` with a brokerd that prints its arguments, and returns those and the warnings.
func makeRun(t *testing.T, args ...string) string {
	t.Helper()
	bin := t.TempDir()
	testkit.AllSucceed(t, os.WriteFile(filepath.Join(bin, "brokerd"), []byte("#!/bin/sh\necho \"$@\"\n"), 0o700))
	cmd := exec.CommandContext(t.Context(), "make", append([]string{"-s", "-C", "..", "-o", "quick-build", "run", "BIN=" + bin}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

func TestMakeRun(t *testing.T) {
	const kafka, registry = "kafkaListeners=PLAINTEXT://:", "schemaRegistryPort="
	expect := func(t *testing.T, out string, present, absent []string) {
		t.Helper()
		for _, words := range present {
			testkit.WantLine(t, out, words)
		}
		for _, words := range absent {
			if strings.Contains(out, words) {
				t.Errorf("the output has %q:\n%s", words, out)
			}
		}
	}
	expect(t, makeRun(t, "KAFKA=19092", "SCHEMA_REGISTRY=18081"),
		[]string{kafka + "19092", registry + "18081", "defaultRetentionTimeInMinutes=10080"}, []string{"warning"})
	expect(t, makeRun(t, "KAFKA="), nil, []string{kafka, registry, "warning"})
	// make puts the variables of its command line into the environment.
	expect(t, makeRun(t, "GEMINGA_kafkaListeners=x", "GEMINGA_defaultRetentionSizeInMB=5", "SCHEMA_REGISTRY="),
		nil, []string{kafka, "defaultRetention", "warning"})

	var listeners []net.Listener
	for _, address := range []string{"127.0.0.1:9092", "127.0.0.1:8081"} {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Skipf("the usual ports cannot be tried: %v", err)
		}
		defer l.Close()
		listeners = append(listeners, l)
	}
	expect(t, makeRun(t), []string{"port 9092 is in use", "port 8081 is in use", "standalone --data"}, []string{kafka, registry})
	expect(t, makeRun(t, "KAFKA=9092"), []string{kafka + "9092"}, []string{"port 9092"})
	testkit.AllSucceed(t, listeners[0].Close(), listeners[1].Close())
	expect(t, makeRun(t), []string{kafka + "9092", registry + "8081"}, []string{"warning"})
}

// The demo also runs a second time, on the data of the first.
func TestDemo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	bin := testkit.Must[string](t)(filepath.Abs(*testkit.BinDir))
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", dir, "./cmd/demo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	freePort := func() string {
		_, port, _ := strings.Cut(testkit.Must[string](t)(harness.FreeAddr()), ":")
		return port
	}
	http, bookie := freePort(), freePort()
	args := []string{"-data", filepath.Join(dir, "data"), "-http", http, "-pulsar", freePort(), "-kafka", freePort(), "-registry", freePort()}
	shows := func(pattern string, command ...string) {
		t.Helper()
		testkit.AwaitTrue(t, "geminga shows "+pattern, func() bool {
			cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "geminga"), append(command, "--url", "http://127.0.0.1:"+http)...)
			cmd.Env = []string{"HOME=" + dir}
			out, _ := cmd.Output()
			return regexp.MustCompile(pattern).Match(out)
		})
	}
	for range 2 {
		var out bytes.Buffer
		demo := exec.CommandContext(testkit.Deadline(t, 2*time.Minute), filepath.Join(dir, "demo"), args...)
		demo.Dir = ".."
		demo.Env = []string{"PATH=" + os.Getenv("PATH"), "BIN=" + bin, "GEMINGA_bookiePort=" + bookie}
		demo.Stdout = &out
		demo.Stderr = &out
		demo.Cancel = func() error { return demo.Process.Signal(syscall.SIGTERM) }
		testkit.AllSucceed(t, demo.Start())

		shows(`(?s)billing +Key_Shared +6 .*invoices +Shared +0 .* stuck .*warehouse +Kafka +1 `, "topics", "show", "orders")
		shows(`(?s)analytics +Shared +3 .*recommendations +Kafka +1 `, "topics", "show", "clicks")
		shows(`"product":"`, "tail", "orders")
		shows(`"page":"/products/`, "tail", "clicks")

		testkit.AllSucceed(t, demo.Process.Signal(os.Interrupt))
		if err := demo.Wait(); err != nil || !strings.Contains(out.String(), "The shop is running") || strings.Contains(out.String(), "skips") {
			t.Fatalf("%v: %s", err, &out)
		}
	}
}
