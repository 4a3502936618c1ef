//go:build linux

package main

import (
	"bufio"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
)

// A probe is a program with a producer and a consumer of each of its clients. Its arguments are "default" or "tuned", the brokers
// for Kafka's clients, the URL for Pulsar's, a name for its group and its subscription, and the number of partitions. It prints
//
//	CLIENT produce PARTITION    for each acknowledgement
//	CLIENT consume PARTITION    for each record
//	CLIENT rebalance 0          when its group gives it partitions
//
//go:embed probes
var probeSources embed.FS

// installProbes is quick the second time. It runs in the folder integration.
func installProbes(ctx context.Context, work string) error {
	work, err := filepath.Abs(work)
	if err != nil {
		return err
	}
	sources, _ := fs.Sub(probeSources, "probes") // the name is valid
	dir := filepath.Join(work, "probes")
	if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, sources)); err != nil {
		return err
	}
	pom, _ := fs.ReadFile(sources, "pom.xml") // it is embedded
	classpath, err := maven.Classpath(ctx, work, pom)
	if err != nil {
		return err
	}
	steps := [][]string{
		{"python3", "-m", "venv", work + "/venv"},
		{work + "/venv/bin/pip", "install", "--quiet", "--disable-pip-version-check", "--requirement", dir + "/requirements.txt"},
		{"javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", work + "/classes", "-cp", classpath, dir + "/Probe.java"},
		{"go", "build", "-C", "clients/kafka-sarama", "-o", work + "/sarama", "./probe"},
	}
	if _, err := os.Stat(work + "/venv/bin/pip"); err == nil {
		steps = steps[1:]
	}
	for _, step := range steps {
		if err := harness.Execute(exec.CommandContext(ctx, step[0], step[1:]...)); err != nil {
			return err
		}
	}
	return nil
}

type program struct {
	name    string
	command []string
	clients []string
}

func programs(work string) ([]program, error) {
	self, err := os.Executable()
	classpath, noJars := os.ReadFile(filepath.Join(work, "classpath"))
	return []program{
		{"java", []string{
			"java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true",
			"--add-opens=java.base/sun.net=ALL-UNNAMED", "-Dorg.slf4j.simpleLogger.showDateTime=true",
			"-cp", work + "/classes:" + string(classpath), "Probe",
		}, []string{"kafka-java", "pulsar-java"}},
		{"python", []string{work + "/venv/bin/python", "-u", work + "/probes/probe.py"}, []string{"librdkafka", "pulsar-python"}},
		{"go", []string{self, goProbeCommand}, []string{"franz-go", "pulsar-go"}},
		{"sarama", []string{work + "/sarama"}, []string{"sarama"}},
	}, errors.Join(err, noJars)
}

// startProbes runs each program once for each variant.
func (c *cluster) startProbes(ctx context.Context, p *pauses) error {
	all, err := programs(c.opts.work)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(prog program) bool { return !slices.Contains(strings.Split(c.opts.programs, ","), prog.name) })
	if len(all) == 0 {
		return fmt.Errorf("there is no program %s", c.opts.programs)
	}
	for _, variant := range p.variants {
		at, settings := c.clients, variant
		if variant == "kernel" {
			at, settings = c.impatient, "default"
		}
		for _, prog := range all {
			group, err := c.groupName(ctx, prog.name+"-"+variant)
			if err != nil {
				return err
			}
			args := []string{settings, c.brokerAddresses(9092), "pulsar://" + c.brokerAddresses(6650), group, strconv.Itoa(partitions)}
			for _, client := range prog.clients {
				p.expect(client, variant)
			}
			cmd := at.command(ctx, slices.Concat(prog.command, args)...)
			if err := follow(cmd, c.path("probe-"+prog.name+"-"+variant+".log"), variant, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// follow starts a probe, and notes what it prints.
func follow(cmd *exec.Cmd, logFile, variant string, p *pauses) error {
	log, err := os.Create(logFile)
	if err != nil {
		return err
	}
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return errors.Join(err, log.Close())
	}
	go func() {
		defer log.Close()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var client string
			var s stream
			if _, err := fmt.Sscan(lines.Text(), &client, &s.role, &s.partition); err != nil || !p.note(client, variant, s) {
				fmt.Fprintln(log, lines.Text())
			}
		}
		fmt.Fprintln(log, "the probe has ended:", cmd.Wait())
	}()
	return nil
}
