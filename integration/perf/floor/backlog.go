package floor

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"geminga/integration/perf/disk"
	"geminga/pkg/storage/vfs"
)

const (
	backlogBytes = 256 << 20 // more than the processor's caches
	batchBytes   = 16 << 10  // the default of Kafka's Java producer
	answerBytes  = 1 << 20
)

// FromMemory returns the CPU seconds of a program that sends so many bytes from its own memory.
func FromMemory(bytes float64) (float64, error) {
	backlog := make([]byte, backlogBytes)
	for i := 0; i < len(backlog); i += os.Getpagesize() {
		backlog[i] = 1 // untouched pages would all be the same one
	}
	cpu, err := send(func(to io.Writer) error {
		for answer := range slices.Chunk(backlog, answerBytes) {
			if _, err := to.Write(answer); err != nil {
				return err
			}
		}
		return nil
	}, discard)
	return cpu * bytes / backlogBytes, err
}

// Backlog is a program that reads from the disk, batch by batch through the page cache, computes the checksums, and sends.
type Backlog struct {
	Relayed bool // a second process receives them, checks them and sends them on
}

// Measure returns the CPU seconds for so many bytes. It writes below dir.
func (b Backlog) Measure(dir string, bytes float64) (float64, error) {
	path := filepath.Join(dir, "floor")
	f, err := vfs.Disk{}.Create(path)
	if err != nil {
		return 0, err
	}
	defer func() { _, _ = f.Close(), os.Remove(path) }()
	if err := disk.Fill(f.WriteDirect, vfs.Aligned(answerBytes), backlogBytes); err != nil {
		return 0, err
	}
	first, err := send(checked(io.NewSectionReader(f, 0, backlogBytes)), func(from io.Reader) (float64, error) {
		if b.Relayed {
			return send(checked(from), discard)
		}
		return discard(from)
	})
	return first * bytes / backlogBytes, err
}

func discard(from io.Reader) (float64, error) {
	buffer := make([]byte, answerBytes)
	for {
		if _, err := from.Read(buffer); errors.Is(err, io.EOF) {
			return 0, nil
		} else if err != nil {
			return 0, err
		}
	}
}

// send writes to a receiver, and returns its own CPU seconds with those that the receiver reports.
func send(write func(io.Writer) error, receive func(io.Reader) (float64, error)) (float64, error) {
	server, client, err := connect()
	if err != nil {
		return 0, err
	}
	var receiver sync.WaitGroup
	var received float64
	var receiveErr error
	receiver.Go(func() {
		received, receiveErr = receive(client)
		_ = client.Close()
	})
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	start := threadCPU()
	err = write(server)
	sent := threadCPU() - start
	server.Close()
	receiver.Wait()
	return sent + received, errors.Join(err, receiveErr)
}

func checked(from io.Reader) func(io.Writer) error {
	return func(to io.Writer) error { return copyChecked(to, from) }
}

func copyChecked(to io.Writer, from io.Reader) error {
	answer, table := make([]byte, answerBytes), crc32.MakeTable(crc32.Castagnoli)
	step := answerBytes
	if _, file := from.(*io.SectionReader); file {
		step = batchBytes
	}
	for range backlogBytes / answerBytes {
		for at := 0; at < answerBytes; at += step {
			if _, err := io.ReadFull(from, answer[at:at+step]); err != nil {
				return err
			}
			crc32.Checksum(answer[at:at+step], table)
		}
		if _, err := to.Write(answer); err != nil {
			return err
		}
	}
	return nil
}
