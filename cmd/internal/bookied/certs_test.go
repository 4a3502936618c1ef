package bookied

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// certsIn runs bookied certs, which must fail with a text, or succeed if that is empty.
func certsIn(t *testing.T, dir, command, failure string) {
	t.Helper()
	words := strings.Fields(command)
	err := operator{io.Discard}.certs(t.Context(), append([]string{words[0], "--dir", dir}, words[1:]...))
	if (err == nil) != (failure == "") || err != nil && !strings.Contains(err.Error(), failure) {
		t.Fatalf("%s: %v, want %q", command, err, failure)
	}
}

// secretsIn returns all files, and checks that the keys are private.
func secretsIn(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, _ error) error {
		text, _ := os.ReadFile(filepath.Join(dir, path))
		all[path] = string(text)
		if info, _ := e.Info(); strings.Contains(path, ".key") && info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return nil
	})
	return all
}

func TestCertsOverwriteNothing(t *testing.T) {
	dir := t.TempDir()
	certsIn(t, dir, "renew", "holds no CA")
	certsIn(t, dir, "create a=127.0.0.1,*.example.test broker", "")
	os.Mkdir(filepath.Join(dir, "mine"), 0o700)
	os.WriteFile(filepath.Join(dir, "mine/tls.key"), []byte("mine"), 0o600)
	before := secretsIn(t, dir)
	for command, failure := range map[string]string{
		"create a=*.example.test broker": "", "list": "", "create a=127.0.0.2": "certs renew", "create ../b": "cannot name",
		"create ca":          "cannot name",
		"create b=host:3181": "neither a host", "create mine": "cannot be replaced", "renew b": "no such file",
		"renew --days 0":       "--days",
		"rotate --step switch": `next step is "trust"`,
	} {
		certsIn(t, dir, command, failure)
		if !maps.Equal(before, secretsIn(t, dir)) {
			t.Fatalf("%s has changed files", command)
		}
	}
	certsIn(t, filepath.Join(dir, "a"), "create b", "not their CA")
	certsIn(t, dir, "renew a", "")
	certsIn(t, dir, "create a=127.0.0.1,*.example.test", "") // it has kept its hosts
	for path, text := range secretsIn(t, dir) {
		if changed := text != before[path]; changed != strings.HasPrefix(path, "a/tls.") {
			t.Errorf("renew: %s changed: %t", path, changed)
		}
	}
}

func TestCertsRotation(t *testing.T) {
	dir := t.TempDir()
	certsIn(t, dir, "create a=127.0.0.1", "")
	first := secretsIn(t, dir)["a/tls.crt"]
	step := func(name string, generations ...string) {
		t.Helper()
		certsIn(t, dir, "rotate --step "+name, "")
		files := secretsIn(t, dir)
		for _, file := range []string{"/ca.crt", "/gossip.keys"} {
			want := ""
			for _, g := range generations {
				want += files["ca/"+g+file]
			}
			if files["a"+file] != want || (files["a/tls.crt"] == first) != (name == "trust") {
				t.Fatalf("after %s, %s or the certificate is wrong", name, file)
			}
		}
	}
	step("trust", "1", "2")
	certsIn(t, dir, "rotate --step drop", `next step is "switch"`)
	step("switch", "2", "1")
	os.WriteFile(filepath.Join(dir, "a/tls.crt"), []byte(first), 0o644) // as after an interruption
	certsIn(t, dir, "rotate --step drop", "repeat that first")
	step("switch", "2", "1")
	step("drop", "2")
}
