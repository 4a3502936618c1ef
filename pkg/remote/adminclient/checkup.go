package adminclient

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"geminga/pkg/sys/selfreport"
)

// AbsentBroker is one that the cluster remembers, and that is not running.
type AbsentBroker struct {
	Name  string `json:"name"`
	State string `json:"state"` // left (in order) or missing
	Since int64  `json:"since"` // Unix milliseconds; 0: not known
}

// ForgetBroker says that an absent broker is gone for good.
func (c *Client) ForgetBroker(ctx context.Context, name string) error {
	return c.Do(ctx, http.MethodDelete, ownRoot+"/brokers/"+url.PathEscape(name), nil, nil)
}

// Checkup returns the reports of all daemons; with details, also their metrics and stacks.
func (c *Client) Checkup(ctx context.Context, details bool) (selfreport.Cluster, error) {
	return get[selfreport.Cluster](ctx, c, ownRoot+"/checkup?details="+strconv.FormatBool(details))
}
