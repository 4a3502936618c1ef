package admin

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"geminga/pkg/frontend/admin/functions"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

const enrich = "/admin/v3/packages/function/public/default/enrich"

// form returns a body with parts, which are given as names and contents, and its type.
func form(parts ...string) (body []byte, contentType string) {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	for i := 0; i < len(parts); i += 2 {
		_ = w.WriteField(parts[i], parts[i+1])
	}
	w.Close()
	return b.Bytes(), w.FormDataContentType()
}

func (c *twoBrokers) upload(path string, cut int, want string, parts ...string) {
	c.t.Helper()
	body, contentType := form(parts...)
	w := withHeaders(c.ports[1].Config.Handler, "POST", path, string(body[:len(body)-cut]), "Content-Type", contentType)
	if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want[:3]) || !strings.Contains(got, want[3:]) {
		c.t.Errorf("%s, %d bytes short: %s, want %s", path, cut, got, want)
	}
}

func noise(n int) string {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return string(data)
}

func TestPackagesComeBackByteForByte(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		for i, file := range []string{"x", "\xff\xfea\x00", "\xef\xbb\xbf\r\n", noise(512 << 10), noise(512<<10 + 1), noise(9 << 20)} {
			path := fmt.Sprint(enrich, "/v%20", i)
			c.upload(path, 0, "204", "file", file, "metadata", `{"description":"first","createTime":5}`)
			if got := c.must("GET", path, ""); string(got) != file {
				t.Errorf("%d bytes have come back as %d others", len(file), len(got))
			}
		}
		c.upload(enrich+"-more/1", 0, "204", "metadata", "{}", "file", "y")
		c.upload(enrich+"/v%200", 0, "409 exists already", "file", "another")
		c.answers(`
		GET ` + enrich + `/v%200 => 200 x
		GET /admin/v3/packages/FUNCTION/public/default => 200 ["enrich-more","enrich"]
		GET /admin/v3/packages/sink/public/default => 200 []
		GET /admin/v3/packages/jar/public/default => 412
		GET ` + enrich + `/%2E%2E => 412
		GET ` + enrich + `/v%200/metadata => 200 {"description":"first","createTime":5,"modificationTime":5}
		PUT ` + enrich + `/v%200/metadata {"contact":"ann"} => 204
		PUT ` + enrich + `/v%200/metadata [ => 400
		GET $G/packages/public/default => 200 [{"url":"function://public/default/enrich-more@1","bytes":1
		GET ` + enrich + `/v%200/metadata => 200 {"contact":"ann"
		DELETE ` + enrich + `/v%200 => 204
		DELETE ` + enrich + `/v%200 => 404
		GET ` + enrich + `/v%200 => 404
		GET ` + enrich + ` => 200 ["v 1","v 2","v 3","v 4","v 5"]`)
	})
}

func TestNoPartOfAnUploadBecomesAPackage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t, func(o *brokertest.Options) { o.Packages.MaxMiB = 1 })
		for _, cut := range []int{5, 30, 66, 67, 68, 69, 70, 100, 600 << 10} {
			c.upload(enrich+"/1", cut, "400 cut short", "file", noise(1<<20))
		}
		c.upload(enrich+"/1", 0, "413 packagesMaxSizeMB is 1", "file", noise(1<<20+1))
		c.upload(enrich+"/1", 0, "400 is empty", "file", "")
		c.upload(enrich+"/1", 0, "400 no part with the name file", "metadata", "{}")
		c.upload(enrich+"/1", 0, "400 one part file", "file", "a", "file", "b")
		c.upload(enrich+"/1", 0, "400 metadata must be JSON", "file", "a", "metadata", "{")
		c.upload("/admin/v3/packages/function/public/missing/a/1", 0, "404", "file", "a")
		c.answers(`
		POST ` + enrich + `/1 text => 400
		GET ` + enrich + ` => 200 []`)
		c.upload(enrich+"/1", 0, "204", "file", noise(1<<20))
	})
}

func TestWhoReachesTheWorker(t *testing.T) {
	var seen []string
	worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		seen = append(seen, strings.TrimSpace(fmt.Sprint(r.Method, " ", r.URL, " ", string(body), r.Header.Get("Authorization"))))
		w.WriteHeader(http.StatusAccepted)
	}))
	defer worker.Close()
	g := newGuardedPort(t, func(o *Options) { o.Worker = functions.Worker{URL: worker.URL, Client: worker.Client()} })
	g.run(strings.ReplaceAll(`
		204 admin POST $N/permissions/developer ["functions","packages"]
		202 developer GET $F/acme/n?token=secret&a=b
		202 developer POST $F/acme/n/f/0/restart
		202 root POST $F/acme/n/f code
		403 developer POST $F/acme/n/f code
		403 developer POST $F/acme/n/f/ code
		403 admin PUT $F/acme/n/f code
		403 developer POST $F/acme/n/f/trigger
		403 developer POST $F/acme/n/f/%74rigger
		403 developer POST $F/acme/n/f/trigger/%20
		403 admin POST /admin/v3/packages/function/acme/n/f/0
		200 developer GET /admin/v3/packages/function/acme/n/f
		403 developer GET /admin/v3/sinks/acme/n
		403 developer GET $F/other/n
		403 producer DELETE $F/acme/n/f
		400 developer GET $F/acme/n/%2E%2E/%2E%2E/other/n/f
		400 developer GET $F/acme/n/..;/..;/other/n/f
		403 developer POST $F/acme/n/f/;
		400 developer POST $F/acme/n/f/..;/stop
		400 developer GET $F/acme/n/%252E%252E
		400 developer GET $F/acme/n/..%2F..%2Fother
		403 admin PUT $F/acme/n/f/g
		403 admin GET $F/download?path=any
		403 admin POST /admin/v3/sink/acme/n/f
		403 developer GET /admin/v3/source/acme/n/f
		403 admin POST $A/functions/acme/n/f
		403 admin PUT $A/worker/drain`, "$F", "/admin/v3/functions"))
	const want = "[GET /admin/v3/functions/acme/n?a=b POST /admin/v3/functions/acme/n/f/0/restart " +
		"POST /admin/v3/functions/acme/n/f code]"
	if fmt.Sprint(seen) != want {
		t.Errorf("the worker has seen %q", seen)
	}
	worker.Close()
	g.run(`503 developer GET /admin/v3/functions/acme/n`)
	newGuardedPort(t).run(`501 admin GET /admin/v3/functions/acme/n`)
}
