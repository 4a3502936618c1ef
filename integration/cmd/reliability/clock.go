//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"
)

// clockFile is mapped by the daemon: see testdata/clock.go.
func (m *machine) clockFile() string { return strings.TrimSuffix(m.Log, ".log") + ".clock" }

func (m *machine) writeClock(offset time.Duration) error {
	f, err := os.OpenFile(m.clockFile(), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(f, binary.NativeEndian, int64(offset/time.Second)), f.Close())
}

// setClock also checks, by the date of an HTTP response, that the daemon believes it.
func (m *machine) setClock(offset time.Duration) error {
	if err := m.writeClock(offset); err != nil {
		return err
	}
	const tolerance = 20 * time.Second
	resp, err := (&http.Client{Timeout: tolerance}).Get("http://" + m.HTTP + "/healthz")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	date, err := http.ParseTime(resp.Header.Get("Date"))
	if err == nil && (time.Until(date)-offset).Abs() > tolerance {
		err = fmt.Errorf("the clock of %s has not jumped: it says %v", m, date)
	}
	return err
}
