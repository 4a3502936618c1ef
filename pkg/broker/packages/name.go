package packages

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// ErrBadName is wrapped by the reason why a name is refused.
var ErrBadName = errors.New("invalid name of a package")

const maxNameBytes = 255

// Name is a version of a package. Lists take one whose last fields are empty.
type Name struct {
	Namespace naming.NamespaceName
	Type      string // function, source or sink
	Package   string
	Version   string
}

// String returns the URL by which Pulsar's tools name the package.
func (n Name) String() string {
	return fmt.Sprintf("%s://%s/%s@%s", n.Type, n.Namespace, n.Package, n.Version)
}

// Check refuses a name that could not be written as a URL, or that a worker could take for a path of its disk.
func (n Name) Check() error {
	if !slices.Contains([]string{"function", "source", "sink"}, n.Type) {
		return fmt.Errorf("%w: the type %.40q is not function, source or sink", ErrBadName, n.Type)
	}
	for _, part := range []string{n.Package, n.Version} {
		switch {
		case len(part) > maxNameBytes:
			return fmt.Errorf("%w: %.40q has more than %d bytes", ErrBadName, part, maxNameBytes)
		case part == ".", part == "..", strings.ContainsAny(part, `/\@`), strings.ContainsFunc(part, unicode.IsControl),
			!utf8.ValidString(part):
			return fmt.Errorf("%w: %q must be a text without /, \\ and @, and more than dots", ErrBadName, part)
		}
	}
	return nil
}

func (n Name) key() string {
	return metadata.PackageKey(n.Namespace.Tenant, n.Namespace.Local(), n.Type, n.Package, n.Version)
}

func (n Name) prefix() string {
	parts := []string{n.Namespace.Tenant, n.Namespace.Local(), n.Type, n.Package, ""}
	return metadata.PackagePrefix(parts[:slices.Index(parts, "")]...)
}

// nameOf is the reverse of key, for a key of the namespace.
func nameOf(ns naming.NamespaceName, key string) Name {
	parts := strings.Split(key, "/")
	fromEnd := func(i int) string {
		text, _ := metadata.Unescape(parts[len(parts)-i]) // key has escaped it
		return text
	}
	return Name{Namespace: ns, Type: fromEnd(3), Package: fromEnd(2), Version: fromEnd(1)}
}
