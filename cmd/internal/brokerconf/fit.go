package brokerconf

import (
	"context"
	"fmt"
	"log/slog"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/storage/bookie"
)

// The shares of the heap, in percent. The rest is for topics, connections and garbage.
const (
	bufferShare     = 40
	cacheShare      = 24
	storeCacheShare = 12
	embeddedShare   = 25 // of all bookies of a standalone, taken before the others
)

// fitMemory lowers the sizes of caches and buffers that are not set. It never raises them, because other processes may share the
// cgroup.
func (c *Config) fitMemory(m daemon.Memory, standalone bool) {
	c.memory = m
	heap := int(min(m.Heap>>20, unlimited))
	if m.Heap == 0 {
		return
	}
	if standalone {
		heap -= heap * embeddedShare / 100
	}
	lower := func(name string, mib int) { c.loaded.Lower(name, mib, daemon.FromMemory) }
	buffers := max(heap*bufferShare/100, 16)
	lower("maxDirectMemoryMB", buffers)
	lower("managedLedgerCacheSizeMB", max(heap*cacheShare/100, 4))
	lower("objectStoreCacheSizeMB", max(heap*storeCacheShare/100, 16))
	if buffers < 128 && !c.loaded.Given("maxDirectMemoryMB") { // the defaults of these two do not go below 64 and 32
		lower("maxMessagePublishBufferSizeInMB", buffers/2)
		lower("maxOutboundBufferSizeInMB", buffers/4)
	}
}

// ApplyMemory sets Go's memory limit, and warns if the sizes that were given do not fit into it.
func (c *Config) ApplyMemory(log *slog.Logger) {
	c.memory.Apply(log, c.loaded.Lowered(daemon.FromMemory))
	a := c.Options.Admission
	a.EnsureDefaults()
	sizes := max(a.MaxDirectMemory, a.MaxPublishBuffer+a.MaxOutbound) + int64(c.cacheMB)<<20
	if len(c.stores.all()) > 0 {
		sizes += int64(c.stores.cacheMB) << 20
	}
	if c.memory.Heap > 0 && sizes > c.memory.Heap {
		log.Warn("caches and buffers exceed the memory limit, so the broker may be killed under load: raise the limit, or remove "+
			"maxDirectMemoryMB, managedLedgerCacheSizeMB and objectStoreCacheSizeMB from the settings",
			"sizesMiB", sizes>>20, "heapMiB", c.memory.Heap>>20)
	}
}

// EmbeddedOptions returns the options that all bookies of a standalone share, fitted into its memory and its volume. It refuses
// a first start on a volume that is too small.
func (c *Config) EmbeddedOptions(log *slog.Logger, data string, firstStart bool) (bookie.Options, error) {
	count := int64(c.StandaloneCount)
	o := bookie.Options{DataDir: data, ReplicationFactor: c.StandaloneCount, Journal: c.JournalOf(""), Standalone: true}
	o.FitMemory(c.memory.Heap / 100 * embeddedShare / count)
	volume := o.VolumeSize() / count
	sizes := o.SizesFor(volume)
	c.loaded.Lower("journalMaxSizeMB", sizes.Segment, daemon.FromVolume)
	o.Journal.SegmentSize, o.MinFreeSpace = int64(c.journalMB)<<20, uint64(sizes.MinFree)<<20
	o.SnapshotLogBytes, o.TrailingLogBytes = int64(sizes.Log)<<20, int64(sizes.Log)<<20
	err := daemon.AcceptVolume(log, volume*count, c.loaded.Lowered(daemon.FromVolume), o.CheckVolume(volume), firstStart)
	if err != nil {
		return o, fmt.Errorf("%s: %w", data, err)
	}
	return o, nil
}

// FindRack takes the rack from the Kubernetes node, if the settings ask for that.
func (c *Config) FindRack(ctx context.Context, log *slog.Logger) {
	c.nodeRack.Fill(ctx, daemon.OwnKubernetes(), c.loaded, log)
}
