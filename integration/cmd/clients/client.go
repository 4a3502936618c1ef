package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// client is one version of one language's client: a column of the table.
type client struct {
	language string // the name of its folder
	version  string // empty if the folder has no file "versions"
}

var languageNames = map[string]string{
	"cpp": "C++", "dotnet": ".NET", "go": "Go", "java": "Java", "node": "Node", "python": "Python", "rust": "Rust", "tools": "Tools",
	"flink": "Flink", "spring": "Spring Boot", "java-v5": "Java V5",
	"kafka-confluent": "confluent-kafka", "kafka-franz": "franz-go", "kafka-go": "kafka-go", "kafka-java": "Java",
	"kafka-js": "KafkaJS", "kafka-kcat": "kcat", "kafka-sarama": "Sarama",
}

func (c client) speaksKafka() bool { return strings.HasPrefix(c.language, "kafka-") }

func (c client) String() string { return strings.TrimSuffix(c.language+"@"+c.version, "@") }

func (c client) title() string {
	return strings.TrimSpace(cmp.Or(languageNames[c.language], c.language) + " " + c.version)
}

// findClients returns the clients in dir that have one of the comma-separated names, or all if there are no names.
func findClients(dir, names string) ([]client, error) {
	all, err := allClients(dir)
	if err != nil || names == "" {
		return all, err
	}
	var chosen []client
	for name := range strings.SplitSeq(names, ",") {
		named := func(c client) bool {
			return name == c.language || name == c.String() || name == "kafka" && c.speaksKafka()
		}
		if !slices.ContainsFunc(all, named) {
			return nil, fmt.Errorf("-clients: no client is called %q: there are %v", name, all)
		}
		for _, c := range all {
			if named(c) && !slices.Contains(chosen, c) {
				chosen = append(chosen, c)
			}
		}
	}
	return chosen, nil
}

func allClients(dir string) (all []client, err error) {
	folders, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, folder := range folders {
		if _, err := os.Stat(filepath.Join(dir, folder.Name(), "run")); err != nil {
			continue
		}
		versions, err := readOptionalLines(filepath.Join(dir, folder.Name(), "versions"))
		if err != nil {
			return nil, err
		}
		if len(versions) == 0 {
			versions = []string{""}
		}
		for _, version := range versions {
			all = append(all, client{folder.Name(), version})
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no folder in %s has a program called run", dir)
	}
	return all, nil
}

// readOptionalLines returns the lines of a file that are neither empty nor comments; none if there is no such file.
func readOptionalLines(path string) (lines []string, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines, err
}

func (o *options) prepare(ctx context.Context, c client) error {
	fmt.Println("preparing", c)
	if err := o.call(ctx, c, "prepare", nil, os.Stdout); err != nil {
		return fmt.Errorf("prepare %s: %w", c, err)
	}
	return nil
}

// call runs the client's program with a verb. It kills the processes that the program leaves behind.
func (o *options) call(ctx context.Context, c client, verb string, env []string, out *os.File) error {
	work := filepath.Join(o.work, c.String())
	if err := os.MkdirAll(work, 0o755); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "./run", verb)
	cmd.Dir = filepath.Join(o.dir, c.language)
	cmd.Env = slices.Concat(cmd.Environ(), []string{"WORK=" + work, "CLIENT_VERSION=" + c.version}, env)
	if o.fast {
		cmd.Env = append(cmd.Env, "CLIENTS_FAST=1")
	}
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	err := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	return cmp.Or(context.Cause(ctx), err)
}
