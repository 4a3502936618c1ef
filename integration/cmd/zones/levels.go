//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/security/certs"
	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/metadata"
)

// level is a figure that must not grow under a steady load. Those of processes are sums over the three zones, because topics and
// leaders move between them.
type level struct {
	name    string
	slack   float64 // that it may grow, beyond a quarter
	stored  bool    // it grows until retention has set in
	samples []float64
}

type levels struct{ all []*level }

func (v *levels) add(name string, value, slack float64, stored bool) {
	i := slices.IndexFunc(v.all, func(l *level) bool { return l.name == name })
	if i < 0 {
		i, v.all = len(v.all), append(v.all, &level{name: name, slack: slack, stored: stored})
	}
	v.all[i].samples = append(v.all[i].samples, value)
}

// ends returns the medians of the first and the last third of the samples.
func (l *level) ends() (first, last float64) {
	third := (len(l.samples) + 2) / 3
	median := func(samples []float64) float64 { return slices.Sorted(slices.Values(samples))[third/2] }
	return median(l.samples[:third]), median(l.samples[len(l.samples)-third:])
}

func (l *level) grows() bool {
	first, last := l.ends()
	return last > 1.25*first+l.slack
}

// judge prints a Markdown table. settled says that retention had set in before the first sample.
func (v *levels) judge(w io.Writer, settled bool, found *violations) {
	fmt.Fprintln(w, "\n| level | samples | first third | last third | |\n|---|---|---|---|---|")
	for _, l := range v.all {
		first, last := l.ends()
		verdict := "level"
		switch {
		case l.stored && !settled:
			verdict = "the run is too short to tell"
		case l.grows():
			verdict = "grows"
			found.add(notLevel, l.name, "%.0f", l.samples)
		}
		fmt.Fprintf(w, "| %s | %d | %.0f | %.0f | %s |\n", l.name, len(l.samples), first, last, verdict)
	}
}

// sample adds a sample to each level, and describes it.
func (v *levels) sample(ctx context.Context, c *cluster) (string, error) {
	brokers, err1 := scrape(ctx, c.brokers())
	bookies, err2 := scrape(ctx, c.bookies())
	keys, err3 := c.metadataKeys(ctx)
	if err := errors.Join(err1, err2, err3); err != nil {
		return "", err
	}
	for i, metrics := range []map[string]float64{brokers, bookies} {
		who := []string{"brokers", "bookies"}[i]
		v.add(who+": live heap in MiB", metrics["go_gc_heap_live_bytes"]/(1<<20), 40, true)
		v.add(who+": resident memory in MiB", metrics["process_resident_memory_bytes"]/(1<<20), 96, true)
		v.add(who+": goroutines", metrics["go_goroutines"], 50, false)
		v.add(who+": open files", metrics["process_open_fds"], 30, false)
	}
	total := 0
	for _, n := range keys {
		total += n
	}
	v.add("metadata keys", float64(total), 30, true)
	objects, size := countFiles(c.path("data/objects"))
	v.add("objects in the store", objects, 50, true)
	v.add("MiB in the store", size/(1<<20), 4, true)
	text := ""
	for _, l := range v.all {
		text += fmt.Sprintf("%s %.0f; ", l.name, l.samples[len(l.samples)-1])
	}
	return fmt.Sprint(text, "keys ", keys), nil
}

// scrape sums the metrics without labels.
func scrape(ctx context.Context, machines []*machine) (map[string]float64, error) {
	sums := map[string]float64{}
	for _, m := range machines {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.HTTP+"/metrics", nil)
		if err != nil {
			return nil, err
		}
		resp, err := m.Client.Do(req)
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(resp.Body)
		for lines.Scan() {
			name, text, _ := strings.Cut(lines.Text(), " ")
			if value, err := strconv.ParseFloat(text, 64); err == nil {
				sums[name] += value
			}
		}
		if err := errors.Join(lines.Err(), resp.Body.Close()); err != nil || resp.StatusCode != http.StatusOK {
			return nil, errors.Join(fmt.Errorf("the metrics of %s: %s", m.Name, resp.Status), err)
		}
	}
	for _, name := range []string{"go_gc_heap_live_bytes", "process_resident_memory_bytes", "go_goroutines", "process_open_fds"} {
		if sums[name] == 0 {
			return nil, fmt.Errorf("the metric %s is missing", name)
		}
	}
	return sums, nil
}

// metadataKeys counts the keys by their first folder. It leaves out the records of the campaign's own backup jobs, which brokers
// keep for an hour.
func (c *cluster) metadataKeys(ctx context.Context) (map[string]int, error) {
	dir := c.path("data/secrets/cluster/operator")
	endpoint, err := mtls.Open(mtls.Options{
		Options: certs.Options{CertFile: dir + "/tls.crt", KeyFile: dir + "/tls.key", TrustFile: dir + "/ca.crt"},
	})
	if err != nil {
		return nil, err
	}
	defer endpoint.Close()
	bookies, err := bookieclient.Open(bookieclient.Options{Bookies: addresses(c.bookies(), 3181), Dial: endpoint.Dialer()})
	if err != nil {
		return nil, err
	}
	defer bookies.Shutdown()
	items, err := bookies.ListSync(ctx, "/")
	counts := map[string]int{}
	for _, item := range items {
		if !strings.HasPrefix(item.Key, metadata.BackupPrefix+"jobs/") {
			folder, _, _ := strings.Cut(item.Key[1:], "/")
			counts[folder]++
		}
	}
	return counts, err
}

func countFiles(dir string) (files, size float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() { // a file may be deleted meanwhile
			files, size = files+1, size+float64(info.Size())
		}
		return nil
	})
	return files, size
}

// leak is for the control run. It opens clients that are never closed.
func (l *load) leak() {
	for range 300 {
		if c, err := l.ownClient(l.in(nil), "leak"); err == nil {
			_, _ = c.Broker(l.producing)
		}
	}
}
