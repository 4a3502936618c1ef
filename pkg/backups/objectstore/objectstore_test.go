package objectstore

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What all stores have in common is tested in integration/stores, where there is a server for S3.

func TestAddresses(t *testing.T) {
	for text, want := range map[string]Address{
		"file:///var/objects/":   {Directory: "/var/objects"},
		"file:///with%20a space": {Directory: "/with a space"},
		"s3://bucket":            {Bucket: "bucket"},
		"s3://bucket/a/b/?endpoint=http://store:8333&region=r&profile=p": {
			Bucket: "bucket", Prefix: "a/b", Endpoint: "http://store:8333", Region: "r", Profile: "p",
		},
		"s3://bucket?sse=aws:kms&kmsKeyId=arn:aws:kms:eu-west-1:1:key/k&storageClass=GLACIER_IR&addressing=path": {
			Bucket: "bucket", Encryption: "aws:kms", KMSKeyID: "arn:aws:kms:eu-west-1:1:key/k", StorageClass: "GLACIER_IR", Addressing: "path",
		},
		"s3://bucket?endpoint=storage.googleapis.com&storageClass=ARCHIVE": {
			Bucket: "bucket", Endpoint: "storage.googleapis.com", StorageClass: "ARCHIVE",
		},
	} {
		if got, err := ParseAddress(text); err != nil || got != want {
			t.Errorf("%s is %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{
		"", "/var/objects", "file://relative/path", "gs://bucket", "s3://", "s3://key:hush@bucket", "s3://key:hu/hush@bucket",
		"s3://bucket?secret=hush", "s3://bucket?endpoint=http://key:hush@store", "s3://bucket?endpoint=ftp://store",
	} {
		if _, err := ParseAddress(text); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q gives %v", text, err)
		}
	}
}

func TestADirectoryKeepsToItselfAndLeavesNoFolders(t *testing.T) {
	ctx, root := t.Context(), filepath.Join(t.TempDir(), "not yet there")
	store := &directory{root: root}
	for _, key := range []string{"../outside", "/absolute", "a/../../outside", ""} {
		if store.Put(ctx, key, nil) == nil || store.Delete(ctx, key) == nil {
			t.Errorf("%q is taken", key)
		}
	}
	if err := errors.Join(store.Put(ctx, "a/b/c", nil), store.Delete(ctx, "a/b/c")); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(root); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}
