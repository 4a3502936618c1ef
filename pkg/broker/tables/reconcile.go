package tables

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/jobs"
)

// verifyInterval is how often a record is compared with its topic. A restore, or a broker of an older build that deletes a topic,
// can leave the record of a topic that is gone.
const verifyInterval = time.Minute

// verifications remembers which records were compared lately, by their ids.
type verifications struct {
	mu sync.Mutex
	at map[string]time.Time
}

// due returns the indexes of the records to compare now.
func (vs *verifications) due(records []record, v view) (indexes []int) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.at == nil {
		vs.at = map[string]time.Time{}
	}
	maps.DeleteFunc(vs.at, func(_ string, at time.Time) bool { return time.Since(at) > verifyInterval })
	for i, r := range records {
		_, verified := vs.at[r.ID]
		fails := v.writers[v.writers.ownerOf(r.ID)].Tables[r.ID].Problem != ""
		if !verified || fails || r.isCopy() {
			indexes = append(indexes, i)
			vs.at[r.ID] = time.Now()
		}
	}
	return indexes
}

// reconcile drops the records that no longer belong to their topics, and gives each enabled topic one. What fails is left for a
// later heartbeat, so that one topic cannot hold up the others.
func (s *Service) reconcile(ctx context.Context, records []record, enabled map[naming.TopicName]bool, v view) []record {
	due := s.verified.due(records, v)
	jobs.All(len(due), func(i int) {
		r := &records[due[i]]
		if r.version != 0 {
			if belongs, err := s.belongs(ctx, r); err != nil || belongs || s.drop(ctx, *r) != nil {
				return
			}
		}
		*r = record{name: r.name}
		if enabled[r.name] {
			*r = s.create(ctx, r.name, v.history)
		}
	})
	return records
}

// create returns an empty record if it fails.
func (s *Service) create(ctx context.Context, name naming.TopicName, history string) record {
	none := record{name: name}
	whileEnabled, enabled, err := s.catalog.Policies.WhileWritesTable(ctx, name)
	if err != nil || !enabled {
		return none
	}
	topic, err := s.catalog.Describe(ctx, name)
	if err != nil {
		return none
	}
	id := strings.ToLower(rand.Text())
	r := record{
		ID: id, Topic: name.String(), TopicID: topicID(topic), History: history, Catalog: s.opts.CatalogURL,
		Location: s.opts.Address.String() + "/" + folderOf(name, id), name: name,
	}
	if s.store(ctx, r, whileEnabled) != nil {
		return none
	}
	return r
}

// withoutDropped removes the tables whose records a restore has brought back. The next heartbeat drops those records.
func (s *Service) withoutDropped(tables []adminclient.Table, dropped []adminclient.DroppedTable) []adminclient.Table {
	gone := make(map[string]bool, len(dropped))
	s.verified.mu.Lock()
	defer s.verified.mu.Unlock()
	for _, d := range dropped {
		gone[d.ID] = true
		delete(s.verified.at, d.ID)
	}
	return slices.DeleteFunc(tables, func(t adminclient.Table) bool { return gone[t.ID] })
}
