//go:build linux

package main

import (
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
)

// kind is the promise that a violation breaks.
type kind string

const (
	lost        kind = "lost"
	duplicated  kind = "duplicated"
	reordered   kind = "reordered"
	uncommitted kind = "uncommitted"
	unsent      kind = "never sent"
	notAtomic   kind = "not atomic"
	wrongView   kind = "wrong compacted view"
	notRestored kind = "not restored"
	notDenied   kind = "not denied"
	notLevel    kind = "not level"
	notUsed     kind = "feature not at work"
	noService   kind = "no service"
	daemonFault kind = "fault of a daemon"
)

// violations collects what went wrong. It keeps the first case of each kind and subject, and counts the others.
type violations struct {
	mu  sync.Mutex
	all []*violation
}

type violation struct {
	kind           kind
	subject, first string
	count          int
}

func (v *violations) add(k kind, subject, format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if i := slices.IndexFunc(v.all, func(c *violation) bool { return c.kind == k && c.subject == subject }); i >= 0 {
		v.all[i].count++
		return
	}
	c := &violation{k, subject, fmt.Sprintf(format, args...), 1}
	v.all = append(v.all, c)
	log.Printf("VIOLATION %s: %s: %s", k, subject, c.first)
}

// check adds an error, if there is one, and reports whether all is well.
func (v *violations) check(k kind, subject string, err error) bool {
	if err != nil {
		v.add(k, subject, "%v", err)
	}
	return err == nil
}

func (v *violations) count() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.all)
}

func (v *violations) has(k kind) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.ContainsFunc(v.all, func(c *violation) bool { return c.kind == k })
}

func (v *violations) verdict() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	var errs []error
	for _, c := range v.all {
		errs = append(errs, fmt.Errorf("FAILED, %s: %s (%d times): %s", c.kind, c.subject, c.count, c.first))
	}
	return errors.Join(errs...)
}

// controlVerdict fails unless each mistake of the control run was found.
func (v *violations) controlVerdict() error {
	var errs []error
	for _, k := range []kind{
		lost, duplicated, reordered, uncommitted, unsent, notAtomic, wrongView, notRestored, notDenied, notLevel,
	} {
		if !v.has(k) {
			errs = append(errs, fmt.Errorf("FAILED: the control has found no violation of the kind %q", k))
		}
	}
	return errors.Join(errs...)
}
