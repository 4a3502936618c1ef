package bookied

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/sys/jobs"
)

// statefulPod is a pod of a StatefulSet.
type statefulPod struct {
	set     string
	ordinal int
}

func (p *statefulPod) parse(name string) error {
	if name == "" {
		*p = statefulPod{}
		return nil
	}
	hyphen := strings.LastIndexByte(name, '-')
	ordinal, err := strconv.Atoi(name[hyphen+1:])
	if hyphen < 1 || err != nil {
		return fmt.Errorf("%q is not the name of a StatefulSet, a hyphen and a number", name)
	}
	*p = statefulPod{name[:hyphen], ordinal}
	return nil
}

// scaleCheck tells a pod that is removed for good from one that is restarted. Kubernetes sends both the same signal.
type scaleCheck struct {
	pod statefulPod
	api daemon.Kubernetes
	log *slog.Logger

	away bool // the last answer
}

func newScaleCheck(pod statefulPod, log *slog.Logger) *scaleCheck {
	return &scaleCheck{pod: pod, api: daemon.OwnKubernetes(), log: log}
}

// scaledAway reports whether the StatefulSet goes on without this pod. With no replicas at all it is only switched off. While the
// API server fails, the last answer holds.
func (c *scaleCheck) scaledAway(ctx context.Context) bool {
	for attempt := 1; ; attempt++ {
		replicas, err := c.replicas(ctx)
		if err == nil {
			c.away = replicas > 0 && replicas <= c.pod.ordinal
			return c.away
		}
		if attempt == daemon.KubernetesAttempts || jobs.Pause(ctx, c.api.Retry) != nil {
			c.log.Warn("cannot ask Kubernetes whether this bookie is scaled away", "assuming", c.away, "error", err)
			return c.away
		}
	}
}

func (c *scaleCheck) replicas(ctx context.Context) (int, error) {
	var scale struct{ Spec struct{ Replicas int } }
	status, err := c.api.Get(ctx, "/apis/apps/v1/namespaces/{namespace}/statefulsets/"+c.pod.set+"/scale", &scale)
	if status == http.StatusNotFound || status == http.StatusForbidden {
		c.log.Warn("the StatefulSet or the right to read its scale is gone: stopping without a decommission", "status", status)
		return 0, nil
	}
	return scale.Spec.Replicas, err
}
