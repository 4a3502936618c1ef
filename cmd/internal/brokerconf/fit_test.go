package brokerconf

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"geminga/cmd/internal/daemon"
	"geminga/cmd/internal/settings"
)

func fittedInto(t *testing.T, heapMiB int64, standalone bool, sets ...string) *Config {
	c := &Config{}
	c.loaded = c.register()
	if _, err := c.loaded.Load(settings.Sources{Sets: sets}); err != nil {
		t.Fatal(err)
	}
	c.fitMemory(daemon.NewMemory(0, heapMiB<<20), standalone)
	return c
}

func TestCachesAndBuffersFitTheMemory(t *testing.T) {
	for _, c := range []struct {
		heap       int64
		standalone bool
		set        string
		want       [4]int64 // MiB of buffers, publish buffer, outbound buffer and cache
	}{
		{0, false, "", [4]int64{512, 256, 128, 256}},
		{16000, false, "", [4]int64{512, 256, 128, 256}},
		{800, false, "", [4]int64{320, 160, 80, 192}},
		{800, true, "", [4]int64{240, 120, 60, 144}},
		{200, false, "", [4]int64{80, 40, 20, 48}},
		{200, false, "managedLedgerCacheSizeMB=256", [4]int64{80, 40, 20, 256}},
		{200, false, "maxDirectMemoryMB=400", [4]int64{400, 200, 100, 48}},
	} {
		conf := fittedInto(t, c.heap, c.standalone, strings.Fields(c.set)...)
		// A change at run time parses all settings again.
		o, _, err := ownSettings{conf.loaded}.With(map[string]string{"dispatcherMaxReadBatchSize": "7"})
		o.EnsureDefaults()
		a := o.Admission
		if got := [4]int64{a.MaxDirectMemory >> 20, a.MaxPublishBuffer >> 20, a.MaxOutbound >> 20, o.Cache.Bytes >> 20}; got != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestSizesBeyondTheLimitAreReported(t *testing.T) {
	for set, want := range map[string]bool{"logLevel=info": false, "managedLedgerCacheSizeMB=256": true} {
		var log bytes.Buffer
		fittedInto(t, 300, false, set).ApplyMemory(slog.New(slog.NewTextHandler(&log, nil)))
		if strings.Contains(log.String(), "exceed") != want || !strings.Contains(log.String(), "maxDirectMemoryMB=120") {
			t.Errorf("%s: %s", set, &log)
		}
	}
}
