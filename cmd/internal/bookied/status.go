package bookied

import (
	"context"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"

	"geminga/pkg/observe/health"
)

// status answers /status: what the bookie tells brokers, its disks, and what /readyz says.
func (s *server) status(ctx context.Context) (any, error) {
	b, err := protojson.Marshal(s.bookie.Status())
	if err != nil {
		return nil, err
	}
	var out map[string]any
	if err := json.Unmarshal(b, &out); err != nil {
		return nil, err
	}
	now, cancel := context.WithTimeout(ctx, 0) // one look, without waiting for it to be ready
	defer cancel()
	r := health.NewReadiness()
	r.Add("bookie", s.ready(now))
	r.Add("entries", s.checkEntries(now))
	r.Add(health.WritesCheck, s.bookie.DiskFull())
	out["ready"], out["reasons"], out["disks"] = r.Ready, r.Reasons, s.bookie.Disks()
	if warnings := s.bookie.Warnings(); len(warnings) > 0 {
		out["warnings"] = warnings
	}
	return out, nil
}
