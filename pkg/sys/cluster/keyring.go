package cluster

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"geminga/pkg/sys/textfile"
)

const maxKeyringSize = 4096

// Keyring names a file of gossip keys that may change at run time.
type Keyring struct {
	// File holds one key a line, in base64. The first encrypts, and all decrypt.
	File string
	// AcceptFormer and SendFormer apply while a running cluster migrates to a keyring. "Former" means
	// Options.SecretKey, or else no encryption.
	AcceptFormer, SendFormer bool
}

// ReadKeyring returns the keys in a file. Its errors never quote the content.
func ReadKeyring(path string) ([][]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxKeyringSize+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxKeyringSize {
		return nil, fmt.Errorf("%s has more than %d bytes", path, maxKeyringSize)
	}
	var keys [][]byte
	for i, word := range strings.Fields(string(textfile.Clean(text))) {
		key, err := base64.StdEncoding.DecodeString(word)
		if err != nil || memberlist.ValidateKey(key) != nil {
			return nil, fmt.Errorf("key %d in %s is not 16, 24 or 32 bytes in base64", i+1, path)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s holds no key", path)
	}
	return keys, nil
}

func (o *Options) readKeys() ([][]byte, error) {
	keys, err := ReadKeyring(o.Keyring.File)
	switch {
	case err != nil || len(o.SecretKey) == 0 || !o.Keyring.AcceptFormer:
		return keys, err
	case o.Keyring.SendFormer:
		return slices.Insert(keys, 0, o.SecretKey), nil
	}
	return append(keys, o.SecretKey), nil
}

// encrypt gives memberlist its keys, and keeps them in step with the file.
func (c *Cluster) encrypt(config *memberlist.Config) error {
	if c.opts.Keyring.File == "" {
		config.SecretKey = c.opts.SecretKey
		return nil
	}
	keys, err := c.opts.readKeys()
	if err != nil {
		return err
	}
	config.Keyring, err = memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return err
	}
	if len(c.opts.SecretKey) == 0 {
		config.GossipVerifyIncoming, config.GossipVerifyOutgoing = !c.opts.Keyring.AcceptFormer, !c.opts.Keyring.SendFormer
	}
	c.wg.Go(func() { c.reloadKeyring(config.Keyring, keys) })
	return nil
}

func (c *Cluster) reloadKeyring(ring *memberlist.Keyring, installed [][]byte) {
	tick := time.NewTicker(c.opts.ProbeInterval)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
		}
		keys, err := c.opts.readKeys()
		if err != nil && !failing {
			c.log.Warn("cannot reload the gossip keys; the previous ones stay in use", "error", err)
		}
		if failing = err != nil; !failing && !slices.EqualFunc(keys, installed, bytes.Equal) {
			installKeys(ring, keys)
			installed = keys
			c.log.Info("reloaded the gossip keys", "file", c.opts.Keyring.File, "keys", len(keys))
		}
	}
}

// installKeys takes valid keys, with which none of the calls can fail.
func installKeys(ring *memberlist.Keyring, keys [][]byte) {
	dropped := func(key []byte) bool {
		return !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
	}
	for _, key := range keys {
		_ = ring.AddKey(key)
	}
	_ = ring.UseKey(keys[0])
	if !slices.ContainsFunc(ring.GetKeys(), dropped) {
		return
	}
	// RemoveKey shifts the slice that memberlist decrypts with, which is a data race unless the key is the last.
	// UseKey moves a key to the front of a new slice.
	for _, key := range slices.Backward(keys) {
		_ = ring.UseKey(key)
	}
	for _, key := range slices.Backward(ring.GetKeys()) {
		if dropped(key) {
			_ = ring.RemoveKey(key)
		}
	}
}
