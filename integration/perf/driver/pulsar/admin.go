package pulsar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

func (s *session) version(ctx context.Context) (string, error) {
	if s.address.Admin == "" {
		return "", nil
	}
	return s.rest(ctx, http.MethodGet, "brokers/version")
}

func (s *session) removeTopics(ctx context.Context) error {
	if s.address.Admin == "" && len(s.topics) > 0 {
		return s.unsubscribe()
	}
	var errs []error
	for _, topic := range s.topics {
		_, err := s.rest(ctx, http.MethodDelete, "persistent/public/default/"+topic+"?force=true")
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// unsubscribe leaves the topics inactive, for the broker to delete: the binary protocol cannot delete them.
func (s *session) unsubscribe() error {
	client, err := s.connect()
	if err != nil {
		return err
	}
	defer client.Close()
	for i := range s.load.Subscriptions + len(s.load.Join) {
		c, err := s.subscribe(client, i, 0)
		if err != nil {
			return err
		}
		if err := c.Unsubscribe(); err != nil {
			return err
		}
	}
	return nil
}

// rest returns the start of the answer, and nothing for what is not found.
func (s *session) rest(ctx context.Context, method, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(s.address.Admin, "/")+"/admin/v2/"+path, nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 200))
	switch {
	case resp.StatusCode == http.StatusNotFound:
		return "", nil
	case resp.StatusCode >= http.StatusMultipleChoices:
		return "", fmt.Errorf("%s %s: %s: %s", method, req.URL, resp.Status, body)
	}
	return strings.Trim(string(body), "\"\n"), err
}
