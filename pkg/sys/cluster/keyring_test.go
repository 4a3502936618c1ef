package cluster

import (
	"bytes"
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geminga/pkg/security/certs"
)

// writeKeys writes one key for each letter.
func writeKeys(t *testing.T, path, letters string) {
	var text string
	for _, letter := range []byte(letters) {
		text += base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{letter}, 32)) + "\n"
	}
	if err := certs.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func withKeys(t *testing.T, letters, secretKey string, ring Keyring) *Cluster {
	o := testOptions("member-" + letters)
	o.Keyring, o.SecretKey = ring, []byte(secretKey)
	if letters != "" {
		o.Keyring.File = filepath.Join(t.TempDir(), "keys")
		writeKeys(t, o.Keyring.File, letters)
	}
	c := open(t, o)
	t.Cleanup(func() { // without taking leave of those who cannot hear it
		c.once.Do(func() {
			c.cancel()
			c.list.Shutdown()
			c.wg.Wait()
		})
	})
	return c
}

func awaitJoins(t *testing.T, from, to *Cluster, want bool) {
	t.Helper()
	for began := time.Now(); ; <-time.After(10 * time.Millisecond) {
		_, err := from.list.Join([]string{to.Self().Address})
		if (err == nil) == want {
			return
		}
		if time.Since(began) > 30*time.Second {
			t.Fatalf("%s joins %s: %v", from.Self().Name, to.Self().Name, err)
		}
	}
}

func TestKeyringFollowsItsFile(t *testing.T) {
	c, old, next := withKeys(t, "a", "", Keyring{}), withKeys(t, "ab", "", Keyring{}), withKeys(t, "ba", "", Keyring{})
	awaitJoins(t, withKeys(t, "", "", Keyring{}), c, false)
	awaitJoins(t, next, c, false)
	writeKeys(t, c.opts.Keyring.File, "ab")
	awaitJoins(t, next, c, true)
	writeKeys(t, c.opts.Keyring.File, "ba")
	awaitJoins(t, withKeys(t, "b", "", Keyring{}), c, true)
	awaitJoins(t, old, c, true)
	writeKeys(t, c.opts.Keyring.File, "bc")
	awaitJoins(t, old, c, false)
	awaitJoins(t, next, c, true)
}

func TestKeyringInARunningCluster(t *testing.T) {
	for _, former := range []string{"", "0123456789abcdef"} {
		phases := []*Cluster{
			withKeys(t, "", former, Keyring{}), withKeys(t, "a", former, Keyring{AcceptFormer: true, SendFormer: true}),
			withKeys(t, "a", former, Keyring{AcceptFormer: true}), withKeys(t, "a", "", Keyring{}),
		}
		for i := range 3 {
			awaitJoins(t, phases[i], phases[i+1], true)
		}
		awaitJoins(t, phases[1], phases[3], false)
	}
}

func TestKeyringRefusesBadFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	for text, want := range map[string]string{
		"\n": "no key", "hush!": "key 1", "hush": "key 1", strings.Repeat("hush", 2000): "more than",
	} {
		certs.WriteFile(path, []byte(text), 0o600)
		if _, err := ReadKeyring(path); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%.10q: %v", text, err)
		}
	}
}
