package adminclient

import (
	"context"
	"time"
)

// Stores is the state of a cluster's object stores.
type Stores struct {
	Problems   []string  `json:"problems"`
	Warnings   []string  `json:"warnings"`
	Cluster    string    `json:"cluster"` // the name of its folders
	Forked     bool      `json:"forked"`
	LastLedger int64     `json:"lastLedger"`
	Verified   time.Time `json:"verified,omitzero"`
	Stores     []Store   `json:"stores"`
	Losses     []Loss    `json:"losses"`
}

// Store is one that the brokers' settings name.
type Store struct {
	Name       string   `json:"name"`
	Address    string   `json:"address"`
	HasBackups bool     `json:"hasBackups"`
	MovedTo    string   `json:"movedTo,omitempty"`
	Error      string   `json:"error,omitempty"`
	DependsOn  []string `json:"dependsOn,omitempty"`
	Adopted    []string `json:"adopted,omitempty"`
	HeldBy     []string `json:"heldBy,omitempty"`
}

// Loss is a ledger with a damaged or missing object that no other copy could replace.
type Loss struct {
	Name         string `json:"name"` // of the partition, or of whatever else has the ledger
	Ledger       int64  `json:"ledger"`
	Entries      int64  `json:"entries"`
	Bytes        int64  `json:"bytes"`
	Store        string `json:"store"`
	Series       string `json:"series"`
	Reason       string `json:"reason"`
	Live         bool   `json:"live,omitempty"`
	Backups      int    `json:"backups,omitempty"`
	NewestBackup string `json:"newestBackup,omitempty"`
}

// Stores has the broker ask each of its object stores.
func (c *Client) Stores(ctx context.Context) (Stores, error) {
	return get[Stores](ctx, c, ownRoot+"/stores")
}
