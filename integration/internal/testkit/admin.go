package testkit

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
)

// AdminCall makes a REST call below /admin/v2 with the path as it is written. A call that fails has status 0.
func AdminCall(ctx context.Context, broker *harness.Proc, method, path, body string) (int, string) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+broker.HTTP+"/admin/v2/"+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(answer)
}

// MustAdmin is AdminCall for a call that must succeed.
func MustAdmin(t *testing.T, broker *harness.Proc, method, path, body string) string {
	t.Helper()
	status, answer := AdminCall(Deadline(t, time.Minute), broker, method, path, body)
	if status/100 != 2 {
		t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
	return answer
}

// AdminList returns the sorted names that a GET answers.
func AdminList(t *testing.T, broker *harness.Proc, path string) (names []string) {
	t.Helper()
	if err := json.Unmarshal([]byte(MustAdmin(t, broker, "GET", path, "")), &names); err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// Ask sends a request to a daemon's HTTP port and returns status and body.
func Ask(ctx context.Context, t *testing.T, method, addr, path string) (int, string) {
	t.Helper()
	req := Must[*http.Request](t)(http.NewRequestWithContext(ctx, method, "http://"+addr+path, http.NoBody))
	resp := Must[*http.Response](t)(http.DefaultClient.Do(req))
	defer resp.Body.Close()
	return resp.StatusCode, string(Must[[]byte](t)(io.ReadAll(resp.Body)))
}

// AwaitBrokers waits until every broker lists all brokers.
func AwaitBrokers(t *testing.T, c *harness.Cluster) {
	ctx := Deadline(t, time.Minute)
	for _, p := range c.Brokers {
		for len(AdminList(t, p, "brokers")) < len(c.Brokers) {
			AllSucceed(t, ctx.Err())
			Wait(ctx, 20*time.Millisecond)
		}
	}
}

// MoveBundle asks one broker to give a bundle to another.
func MoveBundle(t *testing.T, asked, to *harness.Proc, bundle string) {
	t.Helper()
	code, body := AdminCall(t.Context(), asked, "PUT", "namespaces/"+bundle+"/unload?destinationBroker="+to.HTTP, "")
	if code != 204 {
		t.Fatalf("moving %s: %d %s", bundle, code, body)
	}
}

// ConfigurationPath is the route of the dynamic settings.
const ConfigurationPath = "/admin/v2/brokers/configuration"
