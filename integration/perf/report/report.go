// Package report keeps the results of a series of runs, and shows them as text, as JSON and as one HTML file.
package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"geminga/integration/perf/disk"
	"geminga/integration/perf/load"
	"geminga/integration/perf/profiles"
	"geminga/integration/perf/scenario"
)

// Format is the version of the JSON.
const Format = 1

// Report is everything that the page shows.
type Report struct {
	Format    int           `json:"format"`
	Command   string        `json:"command"`
	Machine   string        `json:"machine"`
	Pinning   string        `json:"pinning"`
	Generator string        `json:"generator"`
	Started   string        `json:"started"`
	Seconds   int           `json:"seconds"`
	Complete  bool          `json:"complete"`
	Disk      *disk.Figures `json:"disk,omitempty"`
	Sections  []Section     `json:"scenarios"`
}

// Section is one scenario. Its first target is the one that the others are compared with.
type Section struct {
	Scenario scenario.Scenario `json:"scenario"`
	Targets  []Target          `json:"targets"`
	Profile  *profiles.Top     `json:"profile,omitempty"`
}

// Target is how one target fared in a scenario.
type Target struct {
	Name    string        `json:"name"`
	Kind    string        `json:"kind"` // build, or the protocol of an address
	Version string        `json:"version,omitempty"`
	CPUs    string        `json:"processors,omitempty"`
	Size    int           `json:"size"`
	NotRun  string        `json:"notRun,omitempty"`
	Notes   []string      `json:"notes,omitempty"`
	Runs    []load.Result `json:"runs,omitempty"`
	// KafkaBuild marks a build that Kafka's client drives.
	KafkaBuild bool `json:"kafkaBuild,omitempty"`
	// ProfiledInvalid is why the run for the profile was invalid, if it was.
	ProfiledInvalid string `json:"profiledInvalid,omitempty"`
}

// Invalid lists the runs that were invalid.
func (t *Target) Invalid() (out []string) {
	for i := range t.Runs {
		if why := t.Runs[i].Invalid; why != "" {
			out = append(out, fmt.Sprintf("%s, round %d: %s", t.Name, i+1, why))
		}
	}
	if t.ProfiledInvalid != "" {
		out = append(out, fmt.Sprintf("%s, profiled run: %s", t.Name, t.ProfiledInvalid))
	}
	return out
}

// Invalid lists the runs that were invalid.
func (r *Report) Invalid() (out []string) {
	for _, s := range r.Sections {
		for _, t := range s.Targets {
			for _, why := range t.Invalid() {
				out = append(out, s.Scenario.Name+", "+why)
			}
		}
	}
	return out
}

// Read reads what Save wrote.
func Read(file string) (*Report, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	r, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s is no report of perf: %w", file, err)
	}
	return r, nil
}

func decode(data []byte) (*Report, error) {
	r := &Report{}
	if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\uFEFF")), r); err != nil {
		return nil, err
	}
	if r.Format != Format {
		return nil, fmt.Errorf("its format is %d, not %d", r.Format, Format)
	}
	for _, s := range r.Sections {
		if len(s.Targets) == 0 {
			return nil, fmt.Errorf("scenario %q has no targets", s.Scenario.Name)
		}
	}
	return r, nil
}

// directories matches an absolute path in JSON, up to its last name.
var directories = regexp.MustCompile(`([ ="'(,:;\[{]|file://|\\[nt])/(?:[^ "\\/,]+/)+`)

// Save replaces report.json and report.html in dir. Reports get published, so paths are cut to their last name.
func (r *Report) Save(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	data = directories.ReplaceAll(data, []byte("$1"))
	if err := replace(filepath.Join(dir, "report.json"), append(data, '\n')); err != nil {
		return err
	}
	saved, err := decode(data)
	if err != nil {
		return err
	}
	return saved.Draw(filepath.Join(dir, "report.html"))
}

func replace(file string, data []byte) error {
	if err := os.WriteFile(file+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}
