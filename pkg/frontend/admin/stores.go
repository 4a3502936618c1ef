package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/restore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/admin/overview"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
)

const pathBackups = pathOwn + "/backups"

// storesAPI serves what has to do with object stores: offloading and backups.
type storesAPI struct {
	on      *adapter
	offload *serving.Topics
	backups *backup.Service
}

func (a *storesAPI) storeRoutes() []route {
	return []route{
		{"PUT", pathTopic + "/offload", tenantAdmin, "upload the ledgers before that of a message id", a.on.partition(a.startOffload)},
		{"GET", pathPersistent + "/offload", tenantAdmin, "how the last upload on request went", a.on.owner(a.serveOffload)},
		{"GET", pathBackups, superuser, "the backups and holds in a `store`", a.onBackups(a.serveBackups)},
		{"GET", pathBackups + "/status", superuser, "the newest backup, and the last errors", a.onBackups(a.serveStatus)},
		{"GET", pathOwn + "/stores", superuser, "whether the object stores work, with forks and damage", a.onBackups(a.serveStores)},
		{"POST", pathBackups + "/jobs", superuser, "start a job of `geminga backup`, `restore` or `stores`", a.onBackups(a.startJob)},
		{"GET", pathBackups + "/jobs/{id}", superuser, "how far a job is, or how it has ended", a.onBackups(a.serveJob)},
		{
			"GET", pathBackups + "/offsets", superuser, "the offsets of Kafka's groups in a `backup`, for a restore of `only` and `as`",
			a.onBackups(a.serveOffsets),
		},
	}
}

func (a *storesAPI) startOffload(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	before := serving.MessageID{Ledger: -1}
	if err := readJSON(r, &before); err != nil || before.Ledger < 0 {
		return cmp.Or(err, fmt.Errorf("%w: the body must be a message id with a ledgerId", errBadValue))
	}
	return replyNoContent(w, a.offload.Offload(r.Context(), name, ledger.ID(before.Ledger)))
}

func (a *storesAPI) serveOffload(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	st, err := a.offload.OffloadStatus(r.Context(), name)
	status, first := processStatus{Status: "NOT_RUN"}, serving.MessageID{Ledger: -1, Entry: -1}
	switch {
	case st.Running:
		status.Status = "RUNNING"
	case st.LastError != nil:
		status = processStatus{"ERROR", st.LastError.Error()}
	case st.Requested:
		status.Status, first = "SUCCESS", serving.MessageID{Ledger: int64(st.Before)}
	}
	return reply(w, struct {
		processStatus
		First entryID `json:"firstUnoffloadedMessage"`
	}{status, wholeEntry(first)}, err)
}

func (a *storesAPI) onBackups(serve func(*http.Request) (any, error)) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		if a.backups == nil {
			return tiering.ErrNoStores
		}
		answer, err := serve(r)
		return reply(w, answer, err)
	})
}

func (a *storesAPI) serveBackups(r *http.Request) (any, error) {
	return a.backups.List(r.Context(), r.URL.Query().Get("store"))
}

func (a *storesAPI) serveStatus(r *http.Request) (any, error) { return a.backups.Status(r.Context()) }

// startJob refuses a field that it does not know: a restore with a misspelt "only" would be one of everything.
func (a *storesAPI) startJob(r *http.Request) (any, error) {
	var request backup.Request
	body := json.NewDecoder(r.Body)
	body.DisallowUnknownFields()
	if err := body.Decode(&request); err != nil {
		return nil, fmt.Errorf("%w: %w", backup.ErrBadRequest, err)
	}
	return a.backups.Start(r.Context(), request)
}

func (a *storesAPI) serveJob(r *http.Request) (any, error) {
	return a.backups.Job(r.Context(), r.PathValue("id"))
}

func (a *storesAPI) serveOffsets(r *http.Request) (any, error) {
	query := r.URL.Query()
	return a.backups.GroupOffsets(r.Context(), backup.Request{
		Store: query.Get("store"), Backup: query.Get("backup"),
		Request: restore.Request{Only: query.Get("only"), As: query.Get("as"), SkipExisting: true},
	})
}

func (a *storesAPI) serveStores(r *http.Request) (any, error) { return a.backups.Health(r.Context()) }

// backupsOf returns the source of the overview's figures, or nil.
func backupsOf(s *backup.Service) func(ctx context.Context, fresh bool) overview.Backups {
	if s == nil {
		return nil
	}
	return func(ctx context.Context, fresh bool) overview.Backups {
		b := overview.Backups{IntervalSeconds: int64(s.Options().Interval.Seconds())}
		if last := s.KnownStatus().Last; last != nil {
			b.Last, b.Bytes = last.Time.UnixMilli(), last.Bytes
		}
		b.Problems, b.Warnings = s.Findings(ctx, fresh)
		return b
	}
}
