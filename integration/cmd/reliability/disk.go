//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"geminga/integration/internal/harness"
)

// disk is ext4 on a device with a volatile write cache. The device is a file in a second ext4, whose page cache plays that
// part: a loop device syncs its file only when it is told to flush. One ext4 alone would keep direct writes that nobody synced.
type disk struct{ device, files volume }

type volume struct{ image, dir string }

func newDisk(dir string) (*disk, error) {
	d := &disk{
		device: volume{filepath.Join(dir, "image"), filepath.Join(dir, "device")},
		files:  volume{filepath.Join(dir, "device", "image"), filepath.Join(dir, "files")},
	}
	if err := d.device.create("1200M"); err != nil {
		return nil, err
	}
	return d, d.files.create("1000M")
}

// cutPower drops what was not synced, and mounts the rest. The device goes first, so that nothing reaches it any more.
func (d *disk) cutPower() error {
	for _, step := range []func() error{
		d.device.abort, d.files.abort, d.files.unmount, d.device.unmount, d.device.mount, d.files.mount,
	} {
		if err := step(); err != nil {
			return fmt.Errorf("power cut of %s: %w", d.files.dir, err)
		}
	}
	return nil
}

func (v volume) create(size string) error {
	if err := os.MkdirAll(v.dir, 0o755); err != nil {
		return err
	}
	mkfs := exec.Command("mkfs.ext4", "-q", "-b", "4096", "-N", "4096", "-J", "size=4", v.image, size)
	if err := harness.Execute(mkfs); err != nil {
		return err
	}
	return v.mount()
}

// mount turns off ext4's periodic commit and its flush at a rename: both would cover up a missing sync.
func (v volume) mount() error {
	return harness.Execute(exec.Command("mount", "-t", "ext4", "-o",
		"loop,commit=600,noauto_da_alloc,noinit_itable,errors=remount-ro", v.image, v.dir))
}

// unmount waits for the loop device above it, which lets go of its file in the background.
func (v volume) unmount() error {
	return retry(30*time.Second, func(context.Context) error { return unix.Unmount(v.dir, 0) })
}

// abort stops the file system without writing its data or its journal.
func (v volume) abort() error {
	const shutdown, noLogFlush, loopMajor = 0x8004587d, 2, 7 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	f, err := os.Open(v.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Fstat(int(f.Fd()), &own), unix.Stat(filepath.Dir(v.dir), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev || unix.Major(own.Dev) != loopMajor { // it must never hit a file system of the machine
		return fmt.Errorf("no image is mounted on %s", v.dir)
	}
	return unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush)
}
