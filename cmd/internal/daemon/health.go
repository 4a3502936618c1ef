package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// AskReady asks /readyz of the daemon on this machine that listens on bind and port. It is the health check of images
// that hold nothing but the daemon.
func AskReady(ctx context.Context, bind string, port int) error {
	return AskReadyTLS(ctx, bind, port, nil)
}

// AskReadyTLS is AskReady by https, unless config is nil.
func AskReadyTLS(ctx context.Context, bind string, port int, config *tls.Config) error {
	scheme := "http://"
	if config != nil {
		scheme = "https://"
	}
	if bind == "" || net.ParseIP(bind).IsUnspecified() {
		bind = "127.0.0.1"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+net.JoinHostPort(bind, strconv.Itoa(port))+"/readyz", nil)
	if err != nil {
		return err
	}
	// no proxy
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}, Timeout: 8 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("not ready: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		reasons, _ := io.ReadAll(io.LimitReader(resp.Body, 4096)) // the status alone is the answer
		return fmt.Errorf("not ready: %s: %s", resp.Status, strings.TrimSpace(string(reasons)))
	}
	fmt.Println("ready")
	return nil
}
