package formats

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
)

// checkShop compares what a broker has with a shop.json.
func checkShop(ctx context.Context, t *testing.T, b *broker, file string) {
	for name, want := range readJSON[map[string]any](t, file) {
		var got any
		switch name {
		case "history":
			var records []any
			for _, r := range committedRecords(ctx, t, b.kafka, name, 0) {
				fields := r.([]any)
				records = append(records, []any{fields[0], strings.Trim(fields[3].(string)[1:], "'")})
			}
			got = records
		case "acls":
			got = b.acls(ctx, t)
		case "users":
			got = b.users(ctx, t)
		case "segments":
			got = b.segments(ctx, t)
		default:
			got = b.subject(ctx, t, name)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

func (b *broker) admin(t *testing.T) *kadm.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.kafka))
	check(t, err)
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func (b *broker) acls(ctx context.Context, t *testing.T) (all []any) {
	var list struct {
		ACLs []struct{ ResourceType, Name, PatternType, Principal, Operation, Permission string }
	}
	getJSON(ctx, t, b.proc, "http://"+b.proc.HTTP+"/admin/geminga/v1/acls", &list)
	for _, a := range list.ACLs {
		upper := strings.ToUpper
		all = append(all, []any{
			upper(a.ResourceType), a.Name, upper(a.PatternType), a.Principal, upper(a.Operation), upper(a.Permission),
		})
	}
	slices.SortFunc(all, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return all
}

func (b *broker) users(ctx context.Context, t *testing.T) map[string]any {
	described, err := b.admin(t).DescribeUserSCRAMs(ctx)
	check(t, err)
	users := map[string]any{}
	for name, user := range described {
		var mechanisms []any
		for _, c := range user.CredInfos {
			mechanisms = append(mechanisms, []any{strings.ReplaceAll(c.Mechanism.String(), "-", "_"), float64(c.Iterations)})
		}
		users[name] = mechanisms
	}
	return users
}

func (b *broker) segments(ctx context.Context, t *testing.T) (ids []any) {
	var topic struct{ Segments map[string]any }
	getAdmin(ctx, t, b.proc, "scalable/public/default/growing", &topic)
	for i := range len(topic.Segments) {
		if id := fmt.Sprint(i); topic.Segments[id] != nil {
			ids = append(ids, id)
		}
	}
	return ids
}

func (b *broker) subject(ctx context.Context, t *testing.T, name string) []any {
	var latest struct {
		ID     float64
		Schema string
	}
	getJSON(ctx, t, b.proc, "http://"+b.registry+"/subjects/"+name+"/versions/latest", &latest)
	return []any{latest.ID, latest.Schema}
}

func getJSON(ctx context.Context, t *testing.T, p *harness.Proc, url string, into any) {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	check(t, err)
	response, err := p.Client.Do(request)
	check(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s", url, response.Status)
	}
	check(t, json.NewDecoder(response.Body).Decode(into))
}

// geminga runs a command that must succeed, and returns its output.
func (b *broker) geminga(t *testing.T, args ...string) []byte {
	t.Helper()
	command := exec.CommandContext(t.Context(), filepath.Join(*binDir, "geminga"), append(args, "--url", "http://"+b.proc.HTTP)...)
	var diagnostics strings.Builder
	command.Stderr = &diagnostics
	out, err := command.Output()
	if err != nil {
		t.Fatalf("geminga %v: %v: %s%s", args, err, out, &diagnostics)
	}
	return out
}

// restoreOlder restores the one backup that a build has left into a new standalone.
func restoreOlder(t *testing.T, from string) {
	t.Parallel()
	dir := t.TempDir()
	run(t, "tar", "-xzf", filepath.Join(from, "data.tgz"), "-C", dir, "objects")
	b := startBroker(t, from, dir)
	var listing struct {
		Backups []struct{ ID, Cluster string }
	}
	check(t, json.Unmarshal(b.geminga(t, "backup", "list", "-o", "json"), &listing))
	b.geminga(t, "backup", "verify", listing.Backups[0].ID)
	b.geminga(t, "restore", listing.Backups[0].ID)
	b.checkContent(t, from)
}
