package admin

import (
	"context"
	"net/http"
	"net/url"

	"geminga/pkg/security/authz"
)

const (
	pathACLs   = pathOwn + "/acls"
	pathUsers  = pathOwn + "/users"
	pathQuotas = pathOwn + "/quotas"
)

func (a *accessAPI) accessRoutes() []route {
	on := a.on
	setPassword := on.broker(func(w http.ResponseWriter, r *http.Request) error {
		var body passwordBody
		if err := readStrictJSON(r, &body); err != nil {
			return err
		}
		return replyNoContent(w, a.SetPassword(r.Context(), r.URL.Query().Get("name"), body))
	})
	deleteUser := on.broker(func(w http.ResponseWriter, r *http.Request) error {
		return replyNoContent(w, a.DeleteUser(r.Context(), r.URL.Query().Get("name")))
	})
	return []route{
		{"GET", pathACLs, authz.DescribeCluster, "the ACLs; each of their fields can be a filter", fromQuery(on, a.ListACLs)},
		{"POST", pathACLs, authz.AlterCluster, "add a list of ACLs", withOwner(on, fromBody(on, a.CreateACLs))},
		{"POST", pathACLs + "/delete", authz.AlterCluster, "delete a list of ACLs", fromBody(on, a.DeleteACLs)},
		{"GET", pathACLs + "/check", anybody, "whether the caller may do an `operation` on a `resourceType` and `name`, and why; " +
			"another `role` needs what listing does", fromQuery(on, a.Check)},
		{"GET", pathUsers, authz.DescribeCluster, "the stored users", fromQuery(on, a.ListUsers)},
		{"PUT", pathUsers, authz.AlterCluster, "give the user `name` the `password` in the body", withOwner(on, setPassword)},
		{"DELETE", pathUsers, authz.AlterCluster, "delete the user `name`", deleteUser},
		{"GET", pathQuotas, authz.DescribeClusterConfigs, "the quotas of Kafka's clients", fromQuery(on, a.ListQuotas)},
		{"POST", pathQuotas, authz.AlterClusterConfigs, "set `rates` of a `user`, a `clientId` or both; `null` removes one",
			withOwner(on, fromBody(on, a.ChangeQuota))},
	}
}

func fromQuery[Answer any](on *adapter, serve func(context.Context, url.Values) (Answer, error)) http.HandlerFunc {
	return on.broker(func(w http.ResponseWriter, r *http.Request) error {
		answer, err := serve(r.Context(), r.URL.Query())
		return reply(w, answer, err)
	})
}

func fromBody[Body, Answer any](on *adapter, serve func(context.Context, Body) (Answer, error)) http.HandlerFunc {
	return on.broker(func(w http.ResponseWriter, r *http.Request) error {
		var body Body
		if err := readStrictJSON(r, &body); err != nil {
			return err
		}
		answer, err := serve(r.Context(), body)
		return reply(w, answer, err)
	})
}
