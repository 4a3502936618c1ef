package admin

import (
	"context"
	"net/http"
)

// Configuration are the settings that the cluster stores for all brokers.
type Configuration interface {
	DynamicSettings() ([]string, error)
	RuntimeSettings() (map[string]string, error)
	StoredSettings(ctx context.Context) (map[string]string, error)
	StoreSetting(ctx context.Context, name, value string) error
	RemoveSetting(ctx context.Context, name string) error
}

func (h *handler) configurationRoutes() []route {
	const path = "/admin/v2/brokers/configuration"
	return []route{
		{"GET", path, superuser, "the settings that can be changed at run time", with(h, func(c Configuration, w http.ResponseWriter, _ *http.Request) error {
			return answer(w)(c.DynamicSettings())
		})},
		{"GET", path + "/runtime", superuser, "every setting in force on this broker", with(h, func(c Configuration, w http.ResponseWriter, _ *http.Request) error {
			values, err := c.RuntimeSettings()
			return reply(w, values, err)
		})},
		{"GET", path + "/values", superuser, "the settings that are stored for all brokers", with(h, func(c Configuration, w http.ResponseWriter, r *http.Request) error {
			values, err := c.StoredSettings(r.Context())
			return reply(w, values, err)
		})},
		{"POST", path + "/{name}/{value}", superuser, "store a setting for all brokers", with(h, func(c Configuration, w http.ResponseWriter, r *http.Request) error {
			return answerDone(w, c.StoreSetting(r.Context(), r.PathValue("name"), r.PathValue("value")))
		})},
		{"DELETE", path + "/{name}", superuser, "remove a stored setting", with(h, func(c Configuration, w http.ResponseWriter, r *http.Request) error {
			return answerDone(w, c.RemoveSetting(r.Context(), r.PathValue("name")))
		})},
	}
}

// with serves requests, within RequestTimeout, by a part of the Broker that it may not have.
func with[T any](h *handler, serve func(T, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		part, ok := h.opts.Broker.(T)
		if !ok {
			h.fail(w, r, errNotYet)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), h.opts.RequestTimeout)
		defer cancel()
		if err := serve(part, w, r.WithContext(ctx)); err != nil {
			h.fail(w, r, err)
		}
	}
}
