package brokerconf

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/offload"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/broker"
)

// storeSettings name the object stores.
type storeSettings struct {
	driver, anyBucket, fileSystem string
	s3                            objectstore.Address
	credentials                   objectstore.Credentials
	named                         []tiering.Store // without their clients
	cacheMB, retentionHours       int
	verifyMB                      int
}

func (c *Config) registerStores(s *settings.Set) {
	st, o := &c.stores, &c.Options.Tiering
	s.String(&st.driver, "managedLedgerOffloadDriver", "",
		"aws-s3, S3 or filesystem: the kind of the object store named default; empty: there is no such store")
	s.String(&st.s3.Bucket, "s3ManagedLedgerOffloadBucket", "", "its bucket, which must exist")
	s.String(&st.anyBucket, "managedLedgerOffloadBucket", "", "the same, if s3ManagedLedgerOffloadBucket is empty")
	s.String(&st.s3.Region, "s3ManagedLedgerOffloadRegion", "", "its region; empty: the one that its server names")
	s.String(&st.s3.Endpoint, "s3ManagedLedgerOffloadServiceEndpoint", "", "URL of its server; empty: Amazon's").URLs()
	s.String(&st.fileSystem, "fileSystemURI", "", "file:///directory of the driver filesystem; all brokers must share it").URLs()
	s.String(&st.credentials.KeyID, "s3ManagedLedgerOffloadCredentialId", "",
		"access key for all stores without a profile; empty: AWS_ACCESS_KEY_ID, or AWS's file of credentials").Secret()
	s.String(&st.credentials.Secret, "s3ManagedLedgerOffloadCredentialSecret", "", "its secret").Secret()
	s.Bool(&st.credentials.FromCloud, "objectStoreCloudRoleEnabled", false,
		"without a key, take the role of the pod or the machine, which may ask the cloud's metadata service")
	s.Func("objectStores", "",
		"further stores, as name=s3://bucket/prefix?endpoint=URL&region=R&profile=P or name=file:///directory, "+
			"with commas between them; the same on all brokers. An address also takes sse, kmsKeyId, storageClass and addressing", st.parseNamed).URLs()
	s.Int(&st.cacheMB, "objectStoreCacheSizeMB", 256, settings.Range{Min: 16, Max: 1 << 20},
		"memory for what is read from stores; by default at most 12 % of Go's memory limit").In("MiB").Derived()
	s.Int(&o.Uploads, "managedLedgerOffloadMaxThreads", 2, settings.Range{Min: 1, Max: 1024},
		"ledgers that a broker offloads at a time; each takes up to 64 MiB of memory").In("uploads")
	s.Func("managedLedgerOffloadAutoTriggerSizeThresholdBytes", "-1", "a topic's ledgers beyond this size are offloaded; -1: never",
		orNever(func(n int64) { o.Offload.AfterBytes = n })).In("bytes")
	s.Func("managedLedgerOffloadThresholdInSeconds", "-1", "ledgers that have been closed for so long are offloaded; -1: never",
		orNever(func(n int64) { o.Offload.AfterAge = offload.Duration(n, time.Second) })).In("seconds")
	s.Func("managedLedgerOffloadDeletionLagMs", "14400000", "the bookies keep an offloaded ledger for so long; -1: until retention",
		orNever(func(n int64) { o.Offload.Lag = offload.Duration(n, time.Millisecond) })).In("milliseconds")

	b := &c.Options.Backup
	s.Duration(&b.CollectInterval, "objectStoreCollectIntervalSeconds", 3600, time.Second,
		"between two deletions of the objects that no topic and no backup needs")
	s.Int(&st.verifyMB, "objectStoreVerifyMBPerSecond", 4, settings.Range{Min: 0, Max: 1 << 20},
		"the most that the cluster reads to verify its objects in the background; 0: it does not").In("MiB per second")
	s.Duration(&b.VerifyInterval, "objectStoreVerifyIntervalSeconds", 86400, time.Second,
		"between the beginnings of two such verifications, unless one takes longer")
	s.String(&b.Store, "backupStore", "", "name of the store for backups; empty: default, or else the first of objectStores")
	s.DurationOrNone(&b.Interval, "backupIntervalSeconds", 0, time.Second, "between two backups; 0: only by geminga backup").
		Dynamic()
	s.Int(&st.retentionHours, "backupRetentionHours", 168, settings.Range{Min: 0, Max: 100 * 365 * 24},
		"backups are deleted at this age, except for the newest; 0: never").In("hours")
}

// orNever parses a number of which every negative one means never.
func orNever(set func(int64)) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseInt(text, 10, 64)
		set(max(n, offload.Never))
		return err
	}
}

var storeName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$`)

func (st *storeSettings) parseNamed(text string) error {
	st.named = nil
	for item := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(item) == "" {
			continue
		}
		name, url, _ := strings.Cut(item, "=")
		name = strings.TrimSpace(name)
		if !storeName.MatchString(name) {
			return errors.New("each store is name=URL, with a name of letters, digits and _.-")
		}
		address, err := objectstore.ParseAddress(strings.TrimSpace(url))
		if err != nil {
			return fmt.Errorf("the store %s: %w", name, err)
		}
		st.named = append(st.named, tiering.Store{Name: name, Address: address})
	}
	return nil
}

// defaultAddress returns the store of Pulsar's settings. The zero Address is none.
func (st *storeSettings) defaultAddress() (objectstore.Address, error) {
	switch strings.ToLower(st.driver) {
	case "":
		return objectstore.Address{}, nil
	case "aws-s3", "s3":
		a := st.s3
		a.Bucket = cmp.Or(a.Bucket, st.anyBucket)
		if a.Bucket == "" {
			return objectstore.Address{}, errors.New("s3ManagedLedgerOffloadBucket is empty")
		}
		if err := a.Check(); err != nil {
			return objectstore.Address{}, fmt.Errorf("s3ManagedLedgerOffloadServiceEndpoint: %w", err)
		}
		return a, nil
	case "filesystem":
		if a, _ := objectstore.ParseAddress(st.fileSystem); a.Directory != "" {
			return a, nil
		}
		return objectstore.Address{}, errors.New("fileSystemURI must be file:///directory")
	}
	return objectstore.Address{}, fmt.Errorf("the driver %.40q is none of aws-s3, S3 and filesystem", st.driver)
}

// driverProblem says why the store of Pulsar's settings is left out, or is nil.
func (st *storeSettings) driverProblem() error {
	_, err := st.defaultAddress()
	return err
}

// WarnOfOffloadDriver logs why the store of Pulsar's settings is left out, if it is. That is no reason not to start: a file from
// a Pulsar with another driver has always been taken.
func (c *Config) WarnOfOffloadDriver(log *slog.Logger) {
	if err := c.stores.driverProblem(); err != nil {
		log.Warn("managedLedgerOffloadDriver has no effect", "reason", err)
	}
}

// all returns the stores without their clients.
func (st *storeSettings) all() []tiering.Store {
	if a, _ := st.defaultAddress(); a != (objectstore.Address{}) {
		return append([]tiering.Store{{Name: tiering.DefaultStore, Address: a}}, st.named...)
	}
	return slices.Clone(st.named)
}

func (c *Config) checkStores() error {
	names, b := map[string]bool{}, &c.Options.Backup
	for _, store := range c.stores.all() {
		if names[store.Name] {
			return fmt.Errorf("%w: objectStores: there are two stores named %s", settings.ErrBadSetting, store.Name)
		}
		names[store.Name] = true
	}
	if b.Store != "" && !names[b.Store] {
		return fmt.Errorf("%w: backupStore is %.100q, and there is no store of that name", settings.ErrBadSetting, b.Store)
	}
	return c.checkBackupInterval()
}

func (c *Config) checkBackupInterval() error {
	if c.Options.Backup.Interval > 0 && len(c.stores.all()) == 0 {
		return fmt.Errorf("%w: backupIntervalSeconds is set, but %w", settings.ErrBadSetting,
			cmp.Or(c.stores.driverProblem(), tiering.ErrNoStores))
	}
	return nil
}

// AddStores gives the options of a broker their object stores. It sends no request. A nil open means objectstore.Open.
func (c *Config) AddStores(o *broker.Options, open func(objectstore.Address) (objectstore.Store, error)) (err error) {
	if open == nil {
		open = func(a objectstore.Address) (objectstore.Store, error) {
			return objectstore.Open(a, c.stores.credentials)
		}
	}
	o.Tiering.Stores, o.Tiering.CacheBytes = c.stores.all(), int64(c.stores.cacheMB)<<20
	o.Backup.Retention = time.Duration(c.stores.retentionHours) * time.Hour
	o.Backup.VerifyRate = int64(c.stores.verifyMB) << 20
	for i := range o.Tiering.Stores {
		store := &o.Tiering.Stores[i]
		store.Store, err = open(store.Address)
		if err != nil {
			return fmt.Errorf("the object store %s: %w", store.Name, err)
		}
	}
	if o.Tables.StoreURL == "" {
		return nil
	}
	o.Tables.Store, err = open(o.Tables.Address)
	if err != nil {
		return fmt.Errorf("tableStore: %w", err)
	}
	return nil
}
