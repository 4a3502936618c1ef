package objectstore

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestKeepsVersions(t *testing.T) {
	for status, want := range map[string]bool{"": false, "Enabled": true, "Suspended": true} {
		s := newServer(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("versioning") {
				fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", status)
			}
		})
		if got, err := KeepsVersions(t.Context(), s.open(t, "", testKey)); got != want || err != nil {
			t.Errorf("with the status %q: %t, %v", status, got, err)
		}
	}
	s := newServer(t, func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusForbidden, "AccessDenied") })
	if _, err := KeepsVersions(t.Context(), s.open(t, "", testKey)); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("a refusal gives %v", err)
	}
	folder, _ := Open(Address{Directory: t.TempDir()}, Credentials{})
	if got, err := KeepsVersions(t.Context(), folder); got || err != nil {
		t.Errorf("a directory: %t, %v", got, err)
	}
}
