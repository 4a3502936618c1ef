package bookied

import (
	"strings"
	"testing"

	"geminga/rpc/bookiepb"
)

func TestLacks(t *testing.T) {
	three := []string{"a", "b", "c"}
	led := &bookiepb.GroupStatus{LeaderId: "a", Replicas: three}
	for want, st := range map[string]*bookiepb.StatusResponse{
		"metadata group has no leader: a majority of a, b, c": {Metadata: &bookiepb.GroupStatus{Replicas: three}},
		"ledger group 7 has no leader: a majority of a, b, c": {
			Metadata: led, Groups: []*bookiepb.GroupStatus{led, {Group: 7, Replicas: three}},
		},
		"ledger group 7 lacks entries of 5 log records here": {
			Metadata: led, Groups: []*bookiepb.GroupStatus{led, {Group: 7, LeaderId: "a", Replicas: three, Filling: true, Missing: 5}},
		},
		"must run and reach each other, and have space on their disks": {
			ReadOnly: true, Metadata: led, Groups: []*bookiepb.GroupStatus{{Group: 7, Replicas: three}},
		},
		"the metadata catch up here": {
			Metadata: &bookiepb.GroupStatus{LeaderId: "a", Replicas: three, Behind: true}, Groups: []*bookiepb.GroupStatus{led},
		},
		"a replica may be damaged": {Metadata: led, Groups: []*bookiepb.GroupStatus{led}},
		"to be registered":         {},
	} {
		if err := whyNotReady(st); !strings.Contains(err.Error(), want) {
			t.Errorf("%q, want %q", err, want)
		}
	}
}
