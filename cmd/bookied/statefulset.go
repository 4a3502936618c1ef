package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"geminga/pkg/sys/jobs"
)

// statefulPod is a pod of a StatefulSet.
type statefulPod struct {
	set     string
	ordinal int
}

func (p *statefulPod) parse(name string) error {
	if name == "" {
		*p = statefulPod{}
		return nil
	}
	hyphen := strings.LastIndexByte(name, '-')
	ordinal, err := strconv.Atoi(name[hyphen+1:])
	if hyphen < 1 || err != nil {
		return fmt.Errorf("%q is not the name of a StatefulSet, a hyphen and a number", name)
	}
	*p = statefulPod{name[:hyphen], ordinal}
	return nil
}

// scaleCheck tells a pod that is removed for good from one that is restarted. Kubernetes sends both the same signal.
type scaleCheck struct {
	pod     statefulPod
	server  string // host:port of the API server
	account string // the directory with the service account's token, ca.crt and namespace
	retry   time.Duration
	log     *slog.Logger

	away bool // the last answer
}

const (
	scaleAttempts = 5
	scaleTimeout  = 5 * time.Second
)

func newScaleCheck(pod statefulPod, log *slog.Logger) *scaleCheck {
	return &scaleCheck{
		pod: pod, server: net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		account: "/var/run/secrets/kubernetes.io/serviceaccount", retry: time.Second, log: log,
	}
}

// scaledAway reports whether the StatefulSet goes on without this pod. With no replicas at all it is only switched off. While the
// API server fails, the last answer holds.
func (c *scaleCheck) scaledAway(ctx context.Context) bool {
	for attempt := 1; ; attempt++ {
		replicas, err := c.replicas(ctx)
		if err == nil {
			c.away = replicas > 0 && replicas <= c.pod.ordinal
			return c.away
		}
		if attempt == scaleAttempts || jobs.Pause(ctx, c.retry) != nil {
			c.log.Warn("cannot ask Kubernetes whether this bookie is scaled away", "assuming", c.away, "error", err)
			return c.away
		}
	}
}

func (c *scaleCheck) replicas(ctx context.Context) (int, error) {
	var unread error
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(c.account, name))
		unread = errors.Join(unread, err)
		return strings.TrimSpace(string(content))
	}
	token, ca, namespace := read("token"), read("ca.crt"), read("namespace")
	if unread != nil {
		return 0, unread
	}
	url := fmt.Sprintf("https://%s/apis/apps/v1/namespaces/%s/statefulsets/%s/scale", c.server, namespace, c.pod.set)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport, Timeout: scaleTimeout}).Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		var scale struct{ Spec struct{ Replicas int } }
		err := json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&scale)
		return scale.Spec.Replicas, err
	case http.StatusNotFound, http.StatusForbidden:
		c.log.Warn("the StatefulSet or the right to read its scale is gone: stopping without a decommission", "status", response.Status)
		return 0, nil
	}
	return 0, fmt.Errorf("%s: %s", url, response.Status)
}
