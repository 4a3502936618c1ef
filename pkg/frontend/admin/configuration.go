package admin

import "net/http"

// configurationAPI serves the settings that the cluster stores for all brokers.
type configurationAPI struct {
	on     *adapter
	config DynamicConfig
}

func (a *configurationAPI) configurationRoutes() []route {
	const path = "/admin/v2/brokers/configuration"
	return []route{
		{"GET", path, superuser, "the settings that can be changed at run time",
			a.on.broker(func(w http.ResponseWriter, _ *http.Request) error {
				return replyList(w)(a.config.DynamicSettings())
			})},
		{"GET", path + "/runtime", superuser, "every setting in force on this broker",
			a.on.broker(func(w http.ResponseWriter, _ *http.Request) error {
				values, err := a.config.RuntimeSettings()
				return reply(w, values, err)
			})},
		{"GET", path + "/values", superuser, "the settings that are stored for all brokers",
			a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
				values, err := a.config.StoredSettings(r.Context())
				return reply(w, values, err)
			})},
		{"POST", path + "/{name}/{value}", superuser, "store a setting for all brokers",
			a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
				return replyNoContent(w, a.config.StoreSetting(r.Context(), r.PathValue("name"), r.PathValue("value")))
			})},
		{"DELETE", path + "/{name}", superuser, "remove a stored setting",
			a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
				return replyNoContent(w, a.config.RemoveSetting(r.Context(), r.PathValue("name")))
			})},
	}
}
