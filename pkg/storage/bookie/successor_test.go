package bookie

import (
	"strings"
	"testing"

	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
)

// emptyInPlaceOf returns the options of a bookie that starts with an empty directory, and with the id and address of another.
func (c *cluster) emptyInPlaceOf(id string) FirstStartOptions {
	at := c.nodes[id].addr
	return FirstStartOptions{
		DataDir: c.t.TempDir(), BookieID: id, ClusterID: "test", Metadata: c.members, ListenAddress: at, ReplaceAt: at,
		Waiting: func(error) {},
	}
}

func (c *cluster) surveyBy(id string) *placement.Survey {
	c.t.Helper()
	s, err := readSurvey(c.t.Context(), c.nodes[id].client)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// replace loses a bookie's directory, and waits until its successor says that all groups are whole.
func (c *cluster) replace(t *testing.T, o FirstStartOptions) {
	t.Helper()
	node := c.nodes[o.BookieID]
	lost := node.BookieID()
	c.stop(o.BookieID)
	wantFirstStart(t, o, nil)
	node.fs, node.data, node.id = simdisk.NewInject(vfs.Disk{}), o.DataDir, node.id+"-next"
	c.startReady(o.BookieID)
	if id := node.BookieID(); id == lost || !strings.HasPrefix(id, o.BookieID+".") {
		t.Fatalf("%s is replaced by %s", lost, id)
	}
	c.eventually("the groups are whole", func() bool { return node.Replacing() == nil })
	if held := c.surveyBy(o.BookieID).Holding(lost); len(held) > 0 || node.meta() == nil || node.groups.Get(1) == nil {
		t.Fatalf("%s has not taken over from %s, which holds %v", node.BookieID(), lost, held)
	}
}

// A first start opens a real port, so these tests run in real time. They are not parallel: bubbles would take their processor.
func TestALostDirectoryIsReplacedTwice(t *testing.T) {
	c := newCluster(t, 3, nil)
	twin := c.emptyInPlaceOf("a")
	twin.ListenAddress = "127.0.0.1:0"
	wantFirstStart(t, twin, ErrNotFirstStart)
	c.replace(t, c.emptyInPlaceOf("a"))
	c.replace(t, c.emptyInPlaceOf("a"))
}

func TestTheOnlyCopyIsNotGivenUp(t *testing.T) {
	c := newCluster(t, 3, func(o *Options) { o.ReplicationFactor = 1 })
	c.stop("a")
	c.leader(ledger.MetadataGroup)
	heldAtFirstStart(t, c.emptyInPlaceOf("a"), "lack a leader or entries")()
	if mode, err := c.surveyBy("b").Mode("a"); err != nil || mode.Decommission {
		t.Errorf("the mode of a is %+v, %v", mode, err)
	}
}

func TestWitnessesKeepALoneFounderFromFoundingAgain(t *testing.T) {
	c := newCluster(t, 1, nil)
	c.join("b")
	c.join("c")
	c.eventually("all four groups have three voters", func() bool {
		all := c.nodes["a"].quorums()
		for _, q := range all {
			if len(q.Voters) < 3 {
				return false
			}
		}
		return len(all) == 4
	})
	c.nextToStop(c.requestStops("a"))
	o := c.emptyInPlaceOf("a")
	o.Witnesses = []string{c.nodes["b"].addr, c.nodes["c"].addr}
	c.replace(t, o)
}
