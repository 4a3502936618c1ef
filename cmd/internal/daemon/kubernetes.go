package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Kubernetes reads objects from the API server, with the service account of this pod.
type Kubernetes struct {
	Server  string        // host:port
	Account string        // the directory with the service account's token, ca.crt and namespace
	Retry   time.Duration // the pause that callers make between attempts
}

// KubernetesAttempts is how often callers ask before they go on without an answer.
const KubernetesAttempts = 5

const kubernetesTimeout = 5 * time.Second

// OwnKubernetes returns the cluster that this process runs in.
func OwnKubernetes() Kubernetes {
	return Kubernetes{
		Server:  net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		Account: "/var/run/secrets/kubernetes.io/serviceaccount", Retry: time.Second,
	}
}

// Get decodes the object at a path, in which {namespace} stands for that of this pod. The status is 0 if there was no answer.
func (k Kubernetes) Get(ctx context.Context, path string, object any) (status int, _ error) {
	var unread error
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(k.Account, name))
		unread = errors.Join(unread, err)
		return strings.TrimSpace(string(content))
	}
	token, ca, namespace := read("token"), read("ca.crt"), read("namespace")
	if unread != nil {
		return 0, unread
	}
	url := "https://" + k.Server + strings.ReplaceAll(path, "{namespace}", namespace)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport, Timeout: kubernetesTimeout}).Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return response.StatusCode, fmt.Errorf("%s: %s", url, response.Status)
	}
	return response.StatusCode, json.NewDecoder(io.LimitReader(response.Body, 4<<20)).Decode(object)
}
