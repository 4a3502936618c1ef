package load

import (
	"geminga/integration/perf/check"
	"geminga/integration/perf/host"
	"geminga/integration/perf/stats"
)

// Result is one run. The measurement lasts from the first send after the warm-up until every subscription has everything.
type Result struct {
	Invalid string      `json:"invalid,omitempty"` // why the figures do not count
	Notes   []string    `json:"notes,omitempty"`
	Version string      `json:"-"`
	Check   check.Tally `json:"check"` // includes the warm-up

	Messages       int64   `json:"messages"`
	Entries        int64   `json:"entries"`
	Seconds        float64 `json:"seconds"`
	PublishSeconds float64 `json:"publishSeconds"`   // until the last receipt
	Unsent         int64   `json:"unsent,omitempty"` // messages of a fixed rate for which the time ran out
	Behind         bool    `json:"behind,omitempty"` // receipts or deliveries did not keep a fixed rate
	Restarts       int     `json:"restarts,omitempty"`

	// At a fixed rate these count from the moment at which a message was due.
	Publish  stats.Latency `json:"publishMs"`
	EndToEnd stats.Latency `json:"endToEndMs"` // without the subscriptions that join late
	Lateness stats.Latency `json:"latenessMs"` // until the generator handed it to the client

	CPU          float64 `json:"cpuSeconds"`  // of the servers; 0: unknown
	SystemShare  float64 `json:"systemShare"` // of that
	Switches     uint64  `json:"contextSwitches"`
	GeneratorCPU float64 `json:"generatorCpuSeconds"`
	GeneratorGCs int64   `json:"generatorCollections"`
	Stolen       float64 `json:"stolenSeconds"` // from the machine, by its hypervisor
	Discarded    float64 `json:"discardedMiB"`  // by the disk, for any process

	Events host.Events `json:"events,omitempty"`          // of the servers
	Floor  float64     `json:"floorCpuSeconds,omitempty"` // of a bare program, for those sends, arrivals and syncs

	CatchUp []float64          `json:"catchUpSeconds,omitempty"` // for each subscription that joins late
	Peaks   map[string]float64 `json:"peaks,omitempty"`
	Series  Series             `json:"series"`
}

// Series are samples over time. Rates are those since the sample before.
type Series struct {
	Seconds        []float64 `json:"seconds"`
	Published      []float64 `json:"publishedPerSecond"`
	Delivered      []float64 `json:"deliveredPerSecond"`
	Backlog        []float64 `json:"backlog"` // with a receipt but not delivered, over all subscriptions
	Cores          []float64 `json:"cores"`
	GeneratorCores []float64 `json:"generatorCores"`
	MemoryMiB      []float64 `json:"residentMiB"`
}
