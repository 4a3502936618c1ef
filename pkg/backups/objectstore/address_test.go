package objectstore

import "testing"

func TestWhichStoreContainsWhich(t *testing.T) {
	for _, c := range []struct {
		outer, inner string
		want         bool
	}{
		{"s3://b/g", "s3://b/g/", true},
		{"s3://b", "s3://b/new", true},
		{"s3://b/g?endpoint=https://host", "s3://b/g/new?endpoint=HOST&region=x", true},
		{"s3://b/g", "s3://b/g2", false},
		{"s3://b/g/new", "s3://b/g", false},
		{"s3://b/g", "s3://c/g", false},
		{"s3://b/g?endpoint=one", "s3://b/g?endpoint=two", false},
		{"file:///mnt/a", "file:///mnt/a/new", true},
		{"file:///mnt/a", "file:///mnt/ab", false},
		{"file:///", "s3://b", false},
	} {
		outer, _ := ParseAddress(c.outer)
		inner, _ := ParseAddress(c.inner)
		if got := outer.Contains(inner); got != c.want {
			t.Errorf("%s contains %s: %t, want %t", c.outer, c.inner, got, c.want)
		}
	}
}
