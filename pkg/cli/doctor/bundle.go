package doctor

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"time"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/selfreport"
)

// listedInBundle bounds the lists of topics and subscriptions. The worst come first.
const listedInBundle = 1000

// writeBundle never replaces a file, and leaves none if it fails.
func writeBundle(ctx context.Context, c session.Call, path string, f *facts, r result) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return session.Invalidf("--bundle: %w", err)
	}
	b := &bundle{zip: zip.NewWriter(file)}
	b.addText("version.txt", "geminga "+c.Version+"\n")
	b.addJSON("findings", r, nil)
	b.addJSON("overview", f.overview, nil)
	b.addJSON("namespaces", f.Namespaces, nil)
	topics, err := c.Admin.TopicSummaries(ctx, adminclient.Filter{Sort: "backlog", Limit: listedInBundle})
	b.addJSON("topics", topics.Items, err)
	subscriptions, err := c.Admin.SubscriptionSummaries(ctx, adminclient.Filter{Limit: listedInBundle})
	b.addJSON("subscriptions", subscriptions.Items, err)

	// The checks have asked without details, which take time and so would blur the clocks.
	reports, err := c.Admin.Checkup(ctx, true)
	if err != nil {
		b.addJSON("details", nil, err)
		reports = f.Cluster
	}
	b.addDaemons("broker", reports.Brokers)
	b.addDaemons("bookie", reports.Bookies)
	if err := cmp.Or(ctx.Err(), b.err, b.zip.Close(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

type bundle struct {
	zip *zip.Writer
	err error // the first
}

func (b *bundle) addDaemons(role string, all []selfreport.Answer) {
	unsafe := regexp.MustCompile(`[^\w.-]`)
	for i, a := range all {
		dir := fmt.Sprintf("%ss/%d_%s/", role, i+1, unsafe.ReplaceAllString(a.Name, "_"))
		if a.Daemon != nil {
			b.addText(dir+"metrics.txt", a.Metrics)
			b.addText(dir+"goroutines.txt", a.Goroutines)
			a.Metrics, a.Goroutines = "", ""
		}
		b.addJSON(dir+"report", a, nil)
	}
}

// addJSON stores why a value is missing in its place: a bundle is needed most when the cluster answers badly.
func (b *bundle) addJSON(name string, value any, missing error) {
	text, err := json.MarshalIndent(value, "", "  ")
	if err := cmp.Or(missing, err); err != nil {
		b.addText(name+".error.txt", err.Error()+"\n")
		return
	}
	b.addText(name+".json", string(text)+"\n")
}

func (b *bundle) addText(name, text string) {
	w, err := b.zip.CreateHeader(&zip.FileHeader{Name: "geminga-report/" + name, Method: zip.Deflate, Modified: time.Now()})
	if err == nil {
		_, err = io.WriteString(w, text)
	}
	b.err = cmp.Or(b.err, err)
}
