package backup_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"geminga/pkg/broker/packages"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

var code = strings.Repeat("0123456789", 200_000)

func packageIn(tenant, namespace string) packages.Name {
	ns := naming.NamespaceName{Tenant: tenant, Namespace: namespace}
	return packages.Name{Namespace: ns, Type: "sink", Package: "50% ü", Version: "1"}
}

func (s *site) beginUpload(name packages.Name) *packages.Upload {
	s.t.Helper()
	u, err := s.Packages.Begin(s.t.Context(), name)
	s.must(err)
	s.must(u.Write(s.t.Context(), strings.NewReader(code)))
	return u
}

func (s *site) wantPackage(name packages.Name) {
	s.t.Helper()
	p, err := s.Packages.Get(s.t.Context(), name)
	s.must(err)
	var got strings.Builder
	s.must(s.Packages.Download(s.t.Context(), p, &got))
	if got.String() != code || p.Bytes != int64(len(code)) || p.Metadata.Contact != "ann" {
		s.t.Errorf("%s has %d bytes of %d, and %+v", name, got.Len(), p.Bytes, p.Metadata)
	}
}

func (s *site) wantNoPackageLeft() {
	s.t.Helper()
	time.Sleep(2 * time.Hour)
	if keys, ledgers := s.bookies.Items("/package"), s.bookies.Ledgers(); len(keys)+len(ledgers) > 0 {
		s.t.Errorf("left are the keys %v and the ledgers %v", keys, ledgers)
	}
}

func TestPackagesAreRestored(t *testing.T) {
	name := packageIn("public", "default")
	for _, c := range []struct {
		only, as string
		to       packages.Name
	}{{"", "", name}, {"public", "", name}, {"public/default", "acme/shop", packageIn("acme", "shop")}} {
		inBubble(t, "only "+c.only, func(t *testing.T) {
			objects := &storetest.Store{}
			old := newSite(t, "old", objects)
			old.must(old.beginUpload(name).Commit(t.Context(), packages.Metadata{Contact: "ann"}))
			old.beginUpload(packages.Name{Namespace: name.Namespace, Type: "sink", Package: "unfinished", Version: "1"})
			id := old.backUp()
			old.refuses(restoring(id, "public", ""), name.String())
			old.crash()

			fresh := newSite(t, "new", objects)
			fresh.do(restoring(id, c.only, c.as))
			fresh.deleteBackup(fresh.backUp())
			time.Sleep(2 * day)
			fresh.collect()
			fresh.wantPackage(c.to)
			fresh.must(fresh.Catalog.Namespaces.DeleteNamespace(t.Context(), c.to.Namespace))
			fresh.wantNoPackageLeft()
		})
	}
}

func TestNothingIsLeftOfPackages(t *testing.T) {
	name := packageIn("public", "default")
	inBubble(t, "the broker dies during an upload", func(t *testing.T) {
		s := newSite(t, "uuid", &storetest.Store{})
		s.beginUpload(name)
		s.restart()
		s.wantNoPackageLeft()
	})
	inBubble(t, "two uploads race, and the namespace is deleted during a third", func(t *testing.T) {
		ctx, s := t.Context(), newSite(t, "uuid", &storetest.Store{})
		first, second := s.beginUpload(name), s.beginUpload(name)
		s.must(first.Commit(ctx, packages.Metadata{Contact: "ann"}))
		if err := second.Commit(ctx, packages.Metadata{}); !errors.Is(err, packages.ErrExists) {
			t.Errorf("the second upload ends with %v", err)
		}
		first.Discard(ctx)
		second.Discard(ctx)
		s.restart()
		s.wantPackage(name)
		third := s.beginUpload(packages.Name{Namespace: name.Namespace, Type: "sink", Package: "late", Version: "1"})
		s.must(s.Catalog.Namespaces.DeleteNamespace(ctx, name.Namespace))
		if third.Commit(ctx, packages.Metadata{}) == nil {
			t.Error("a package is stored in a deleted namespace")
		}
		s.wantNoPackageLeft()
	})
}

func inBubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { bubble.Test(t, f) })
}
