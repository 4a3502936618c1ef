package admin

import (
	"context"
	"net/http"

	"geminga/pkg/messaging/naming"
)

func (a *topicsAPI) compactionRoutes() []route {
	return []route{
		{"PUT", pathTopic + "/compaction", tenantAdmin, "start a compaction", a.on.persistent(a.compact)},
		{
			"GET", pathTopic + "/compaction", tenantAdmin, "how the last one since the topic was opened went",
			a.on.persistent(a.serveCompaction),
		},
	}
}

func (a *topicsAPI) compact(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	return a.owners.changeTopic(w, r, name, nil, func(p naming.TopicName) error { return a.topics.Compact(r.Context(), p) })
}

// processStatus is Pulsar's LongRunningProcessStatus.
type processStatus struct {
	Status    string `json:"status"`
	LastError string `json:"lastError"`
}

func (a *topicsAPI) compactionStatus(ctx context.Context, name naming.TopicName) (processStatus, error) {
	switch st, err := a.topics.Compactions(ctx, name); {
	case st.Running:
		return processStatus{Status: "RUNNING"}, err
	case st.LastError != nil:
		return processStatus{"ERROR", st.LastError.Error()}, err
	case st.Succeeded > 0:
		return processStatus{Status: "SUCCESS"}, err
	default:
		return processStatus{Status: "NOT_RUN"}, err
	}
}

// serveCompaction says of a partitioned topic that it has succeeded only when all partitions have.
func (a *topicsAPI) serveCompaction(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	local := func(p naming.TopicName) (processStatus, error) { return a.compactionStatus(r.Context(), p) }
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		status, err := local(name)
		return reply(w, status, err)
	}, func(n int) error {
		each, err := queryPartitions(a.owners, r, name, n, partitionQuery[processStatus]{subpath: "/compaction", local: local})
		whole, weight := processStatus{}, map[string]int{"SUCCESS": 1, "NOT_RUN": 2, "ERROR": 3, "RUNNING": 4}
		for _, st := range each {
			if weight[st.Status] > weight[whole.Status] {
				whole = st
			}
		}
		return reply(w, whole, err)
	})
}
