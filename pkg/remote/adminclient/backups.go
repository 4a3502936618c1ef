package adminclient

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

const backupsRoot = ownRoot + "/backups"

// Backup describes one.
type Backup struct {
	ID          string    `json:"id"`
	Cluster     string    `json:"cluster"` // its UUID
	ClusterName string    `json:"clusterName"`
	Time        time.Time `json:"time"`
	Partitions  int       `json:"partitions"`
	Bytes       int64     `json:"bytes"`
	NewBytes    int64     `json:"newBytes"`
	Warnings    []string  `json:"warnings,omitempty"`

	TakenBy        string `json:"takenBy,omitempty"` // an adopted cluster
	MissingLedgers int    `json:"missingLedgers,omitempty"`
	Missing        []Loss `json:"missing,omitempty"`
}

// Backups are those in one object store.
type Backups struct {
	Store   string   `json:"store"`
	Cluster string   `json:"cluster"` // the UUID of the one that was asked
	Backups []Backup `json:"backups"` // oldest first
	Holds   []Hold   `json:"holds"`

	OtherHistory []string `json:"otherHistory,omitempty"` // ids of backups
	Adopted      []string `json:"adopted,omitempty"`      // UUIDs of clusters
}

// Hold says that the cluster Holder has restored objects of the cluster Source, and still needs them.
type Hold struct {
	Source string `json:"source"`
	Holder string `json:"holder"`
}

// BackupRequest asks for a job. backup.Request has its kinds.
type BackupRequest struct {
	Cluster string   `json:"cluster,omitempty"`
	From    string   `json:"from,omitempty"`
	To      string   `json:"to,omitempty"`
	Lost    bool     `json:"lost,omitempty"`
	All     bool     `json:"all,omitempty"`
	Force   bool     `json:"force,omitempty"`
	Series  []string `json:"series,omitempty"`

	Kind             string `json:"kind"`
	Store            string `json:"store,omitempty"`
	Backup           string `json:"backup,omitempty"`
	OlderThanSeconds int64  `json:"olderThanSeconds,omitempty"`
	Holder           string `json:"holder,omitempty"`
	Only             string `json:"only,omitempty"`
	As               string `json:"as,omitempty"`
	SkipExisting     bool   `json:"skipExisting,omitempty"`
	WithReplication  bool   `json:"withReplication,omitempty"`
	OffsetGap        *int64 `json:"offsetGap,omitempty"`
}

// BackupJob is a request that a broker works on, or has worked on.
type BackupJob struct {
	ID      string `json:"id"`
	Running bool   `json:"running"`
	Step    string `json:"step"`
	Done    int64  `json:"done"`
	Total   int64  `json:"total"`
	InBytes bool   `json:"inBytes"`
	Error   string `json:"error"`
	Cause   string `json:"cause"` // see backup.Job
	BackupResult
}

// BackupResult is what a job has done.
type BackupResult struct {
	Backup   *Backup `json:"backup,omitempty"`
	Restored *struct {
		Partitions int      `json:"partitions"`
		Bytes      int64    `json:"bytes"`
		Notes      []string `json:"notes,omitempty"`
	} `json:"restored,omitempty"`
	Collected *struct {
		Backups []string `json:"backups"`
		Objects int      `json:"objects"`
		Bytes   int64    `json:"bytes"`

		Versioned      []string `json:"versioned,omitempty"`
		VersionedBytes int64    `json:"versionedBytes,omitempty"`
	} `json:"collected,omitempty"`
	Checked *struct {
		Read     int `json:"read"`
		Repaired int `json:"repaired"`
	} `json:"checked,omitempty"`
	Moved *struct {
		Bytes   int64 `json:"bytes"`
		Backups int   `json:"backups"`
	} `json:"moved,omitempty"`

	Notes          []string `json:"notes,omitempty"`
	Missing        []Loss   `json:"missing,omitempty"`
	MissingLedgers int      `json:"missingLedgers,omitempty"`
	Dropped        []Loss   `json:"dropped,omitempty"`
}

// GroupOffset is where one of Kafka's groups goes on in a partition.
type GroupOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Backups lists those of a store. An empty name is the store of the brokers' backups.
func (c *Client) Backups(ctx context.Context, store string) (Backups, error) {
	return get[Backups](ctx, c, backupsRoot+"?store="+url.QueryEscape(store))
}

// StartBackupJob returns as soon as the job has begun.
func (c *Client) StartBackupJob(ctx context.Context, r BackupRequest) (job BackupJob, err error) {
	err = c.Do(ctx, http.MethodPost, backupsRoot+"/jobs", r, &job)
	return job, err
}

// BackupJob returns how far a job is.
func (c *Client) BackupJob(ctx context.Context, id string) (BackupJob, error) {
	return get[BackupJob](ctx, c, backupsRoot+"/jobs/"+url.PathEscape(id))
}

// BackupOffsets returns the offsets of Kafka's groups in the topics that a request has restored.
func (c *Client) BackupOffsets(ctx context.Context, r BackupRequest) ([]GroupOffset, error) {
	query := url.Values{"store": {r.Store}, "backup": {r.Backup}, "only": {r.Only}, "as": {r.As}}
	return get[[]GroupOffset](ctx, c, backupsRoot+"/offsets?"+query.Encode())
}
