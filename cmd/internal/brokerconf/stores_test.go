package brokerconf

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/offload"
	"geminga/pkg/backups/tiering"
)

// No test here sends a request to a store.

const s3Driver = "managedLedgerOffloadDriver=aws-s3\ns3ManagedLedgerOffloadBucket=old\n"

// allThatIsShown reads a file, and returns what the log, brokerd config and the REST API would show of it.
func allThatIsShown(t *testing.T, file string) (string, error) {
	c, log, err := parseFile(t, file)
	if err != nil {
		return log + err.Error(), err
	}
	var out strings.Builder
	c.WarnOfOffloadDriver(slog.New(slog.NewTextHandler(&out, nil)))
	fmt.Fprint(&out, log, c.loaded.Print(&out), c.loaded.Values(), c.stores.all())
	return out.String(), nil
}

func TestStoreSettingsArrive(t *testing.T) {
	c, _, err := parseFile(t, s3Driver+`s3ManagedLedgerOffloadServiceEndpoint=http://127.0.0.1:1
		s3ManagedLedgerOffloadRegion=north
		objectStores= near = file:///mnt/objects/ , far=s3://new/a/b/?endpoint=127.0.0.1:2&region=south&profile=p,
		objectStoreCacheSizeMB=32
		managedLedgerOffloadMaxThreads=5
		managedLedgerOffloadThresholdInSeconds=60
		managedLedgerOffloadDeletionLagMs=-5
		objectStoreVerifyMBPerSecond=3
		backupStore=far
		backupIntervalSeconds=600
		backupRetentionHours=2`)
	if err != nil {
		t.Fatal(err)
	}
	o := c.BrokerOptions()
	if err := c.AddStores(&o, nil); err != nil {
		t.Fatal(err)
	}
	if o.Tiering.Uploads != 5 {
		t.Errorf("%d uploads at a time", o.Tiering.Uploads)
	}
	want := []tiering.Store{
		{Name: "default", Address: objectstore.Address{Bucket: "old", Endpoint: "http://127.0.0.1:1", Region: "north"}},
		{Name: "near", Address: objectstore.Address{Directory: "/mnt/objects"}},
		{Name: "far", Address: objectstore.Address{Bucket: "new", Prefix: "a/b", Endpoint: "127.0.0.1:2", Region: "south", Profile: "p"}},
	}
	if len(o.Tiering.Stores) != len(want) {
		t.Fatalf("the stores are %v", o.Tiering.Stores)
	}
	for i, got := range o.Tiering.Stores {
		if got.Name != want[i].Name || got.Address != want[i].Address || got.Store == nil {
			t.Errorf("store %d is %+v, want %+v", i, got, want[i])
		}
	}
	rules := o.Tiering.Offload
	if rules.AfterBytes != offload.Never || rules.AfterAge != time.Minute || rules.Lag != offload.Never {
		t.Errorf("offloading follows %+v", rules)
	}
	if b := o.Backup; b.Store != "far" || b.Interval != 10*time.Minute || b.Retention != 2*time.Hour || b.VerifyRate != 3<<20 {
		t.Errorf("backups follow %+v", b)
	}
	if o.Tiering.CacheBytes != 32<<20 {
		t.Errorf("the cache has %d bytes", o.Tiering.CacheBytes)
	}
}

func TestBadStoreSettingsAreRefusedWithTheirCause(t *testing.T) {
	for file, want := range map[string]string{
		"objectStores=s3://bucket":                                       "each store is name=URL",
		"objectStores=s3://key:PLANTED@bucket":                           "each store is name=URL",
		"objectStores=a=/mnt/objects":                                    "file:///directory",
		"objectStores=a=file://objects":                                  "file:///directory",
		"objectStores=a=gs://bucket":                                     "s3://bucket/prefix",
		"objectStores=a=s3://key:PLANTED@bucket":                         "must hold no credentials",
		"objectStores=a=s3://key:PLANTED/x@bucket":                       "is no URL",
		`objectStores="a=s3://key:PLANTED@bucket"`:                       "the quotes are part of the value",
		"objectStores=a=s3://bucket?secret=PLANTED":                      `the parameter "secret"`,
		"objectStores=a=s3://bucket?endpoint=ftp://host":                 "the endpoint must be",
		"objectStores=a=s3://bucket?endpoint=https://key:PLANTED@host":   "the endpoint must be",
		"objectStores=a=s3://bucket?sse=PLANTED":                         "sse must be AES256 or aws:kms",
		"objectStores=a=s3://bucket?kmsKeyId=k":                          "kmsKeyId needs sse=aws:kms",
		"objectStores=a=s3://bucket?sse=aws:kms&kmsKeyId=a%0Ab":          "kmsKeyId must be",
		"objectStores=a=s3://bucket?storageClass=a+b":                    "storageClass must be",
		"objectStores=a=s3://bucket?storageClass=glacier":                "must be restored before",
		"objectStores=a=s3://bucket?storageClass=DEEP_ARCHIVE":           "must be restored before",
		"objectStores=a=s3://bucket?storageClass=Archive":                "must be restored before",
		"objectStores=a=s3://bucket?addressing=dns":                      "addressing must be virtual or path",
		"objectStores=a=s3://bucket?addressing=virtual&endpoint=[::1]:1": "not an IP address",
		"objectStores=a=file:///a,a=file:///b":                           "two stores named a",
		s3Driver + "objectStores=default=file:///a":                      "two stores named default",
		s3Driver + "backupStore=old":                                     "no store of that name",
		"backupIntervalSeconds=60":                                       "the brokers have no object store",
		"backupIntervalSeconds=60\nmanagedLedgerOffloadDriver=S3":        "s3ManagedLedgerOffloadBucket is empty",
		"managedLedgerOffloadDeletionLagMs=4h":                           "managedLedgerOffloadDeletionLagMs",
	} {
		shown, err := allThatIsShown(t, file)
		if err == nil || !strings.Contains(shown, want) || strings.Contains(shown, "PLANTED") {
			t.Errorf("%s: %.500s", file, shown)
		}
	}
}

// Released builds start with these files.
func TestADriverThatCannotWorkIsOnlyAWarning(t *testing.T) {
	for file, want := range map[string]string{
		"managedLedgerOffloadDriver=azureblob":                                       "is none of aws-s3",
		"managedLedgerOffloadDriver=aws-s3":                                          "s3ManagedLedgerOffloadBucket is empty",
		"managedLedgerOffloadDriver=filesystem\nfileSystemURI=hdfs://u:PLANTED@host": "fileSystemURI must be",
		s3Driver + "s3ManagedLedgerOffloadServiceEndpoint=https://key:PLANTED@host":  "the endpoint must be",
	} {
		shown, err := allThatIsShown(t, file)
		if err != nil || !strings.Contains(shown, want) || strings.Contains(shown, "PLANTED") {
			t.Errorf("%s: %v, %.500s", file, err, shown)
		}
	}
}

func TestOnlyTheKeysOfAStoreAreHidden(t *testing.T) {
	visible := []string{"objectStores=a=s3://bucket?profile=p", "objectStoreCloudRoleEnabled=false"}
	shown, err := allThatIsShown(t, s3Driver+strings.Join(visible, "\n")+`
		s3ManagedLedgerOffloadCredentialId=PLANTED
		s3ManagedLedgerOffloadCredentialSecret=PLANTED`)
	if err != nil || strings.Contains(shown, "PLANTED") {
		t.Errorf("%v; a key is shown: %t", err, strings.Contains(shown, "PLANTED"))
	}
	for _, line := range visible {
		if !strings.Contains(shown, "\n"+line+"\n") {
			t.Errorf("brokerd config lacks %s", line)
		}
	}
}
