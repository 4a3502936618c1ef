package bookied

import (
	"errors"
	"fmt"
	"net"
	"time"

	"geminga/cmd/internal/settings"
)

// lifecycleConfig holds the settings for a bookie that is started and stopped by a program, which knows nothing of its groups.
type lifecycleConfig struct {
	quorumWait  time.Duration
	replaceLost bool
	witnesses   []string
	pod         statefulPod
}

func (c *lifecycleConfig) register(s *settings.Set) {
	s.DurationOrNone(&c.quorumWait, "shutdownQuorumWaitSeconds", 0, time.Second,
		"seconds that the bookie may go on serving after SIGTERM, while a group would have no majority without it; 0: it stops at once")
	s.Bool(&c.replaceLost, "lostDirectoryReplacementEnabled", false, "if run has the flags of init and finds that its directory "+
		"was lost, it takes a new id and decommissions the old one, once all groups of that work without it; false: it exits")
	s.List(&c.witnesses, "firstStartWitnesses", "", "host:port of bookies outside --members that a member with an empty directory "+
		"must also ask whether the cluster exists; for a cluster that began with one member")
	s.Func("kubernetesPodName", "", "this bookie's pod in a StatefulSet. If that is scaled below the pod, the bookie decommissions "+
		"itself before it stops, within shutdownQuorumWaitSeconds and until its next start", c.pod.parse)
}

func (c *lifecycleConfig) check(advertised string) (err error) {
	if c.replaceLost && advertised == "" {
		err = errors.New("lostDirectoryReplacementEnabled needs advertisedAddress")
	}
	if c.pod != (statefulPod{}) && c.quorumWait == 0 {
		err = errors.Join(err, errors.New("kubernetesPodName needs shutdownQuorumWaitSeconds"))
	}
	for _, address := range c.witnesses {
		if _, _, bad := net.SplitHostPort(address); bad != nil {
			err = errors.Join(err, fmt.Errorf("firstStartWitnesses: %q is not host:port", address))
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", settings.ErrBadSetting, err)
	}
	return nil
}
