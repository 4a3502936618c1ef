package adminclient

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
)

const pathSettings = "/admin/v2/brokers/configuration"

// Setting is one of a broker's settings.
type Setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`   // in force on the broker that was asked
	Dynamic bool   `json:"dynamic"` // it can be stored in the cluster, for all brokers
	Stored  bool   `json:"stored"`
}

// Settings returns all settings, by name.
func (c *Client) Settings(ctx context.Context) (all []Setting, _ error) {
	dynamic, err := get[[]string](ctx, c, pathSettings)
	if err != nil {
		return nil, err
	}
	stored, err := get[map[string]string](ctx, c, pathSettings+"/values")
	if err != nil {
		return nil, err
	}
	values, err := get[map[string]string](ctx, c, pathSettings+"/runtime")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		_, isStored := stored[name]
		all = append(all, Setting{Name: name, Value: values[name], Dynamic: slices.Contains(dynamic, name), Stored: isStored})
	}
	return all, err
}

// StoreSetting gives a dynamic setting a value on all brokers.
func (c *Client) StoreSetting(ctx context.Context, name, value string) error {
	if value == "" {
		value = " " // a path has no empty part, and the broker trims the value
	}
	return c.Do(ctx, http.MethodPost, pathSettings+"/"+url.PathEscape(name)+"/"+url.PathEscape(value), nil, nil)
}

// RemoveSetting returns each broker to its own value.
func (c *Client) RemoveSetting(ctx context.Context, name string) error {
	return c.Do(ctx, http.MethodDelete, pathSettings+"/"+url.PathEscape(name), nil, nil)
}
