package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"os"

	"geminga/cmd/internal/settings"
	"geminga/pkg/sys/jobs"
)

// NodeRack takes a daemon's rack from a label of its Kubernetes node. Before Kubernetes 1.35, a pod can learn its zone only by
// reading the node.
type NodeRack struct{ node, label string }

// Register adds its settings.
func (n *NodeRack) Register(s *settings.Set) {
	s.String(&n.node, "kubernetesNodeName", "", "the Kubernetes node of this pod. If rack is empty, it is read from a label of that "+
		"node at the start, for which the pod's service account must be allowed to get nodes")
	s.String(&n.label, "kubernetesRackLabel", "topology.kubernetes.io/zone", "the label of that node whose value is the rack")
}

// Fill gives the setting rack its value, unless it has one. If Kubernetes does not answer, the daemon starts without a rack: an
// outage of the API server must not keep it down.
func (n *NodeRack) Fill(ctx context.Context, api Kubernetes, s *settings.Set, log *slog.Logger) {
	if n.node == "" || s.Given("rack") {
		return
	}
	switch rack, err := n.read(ctx, api); {
	case err != nil:
		log.Warn("cannot read this pod's node from Kubernetes: running without a rack until the next start", "kubernetesNode", n.node,
			"error", err)
	case rack == "":
		log.Info("running without a rack, because the Kubernetes node lacks the label", "kubernetesNode", n.node, "label", n.label)
	default:
		s.Derive("rack", rack, "the label "+n.label+" of the node")
		log.Info("took the rack from the Kubernetes node", "rack", rack, "kubernetesNode", n.node, "label", n.label)
	}
}

// read also retries a refusal, because a new role binding takes a moment to apply.
func (n *NodeRack) read(ctx context.Context, api Kubernetes) (string, error) {
	for attempt := 1; ; attempt++ {
		var node struct {
			Metadata struct{ Labels map[string]string }
		}
		_, err := api.Get(ctx, "/api/v1/nodes/"+url.PathEscape(n.node), &node)
		if err == nil || errors.Is(err, os.ErrNotExist) || attempt == KubernetesAttempts || jobs.Pause(ctx, api.Retry) != nil {
			return node.Metadata.Labels[n.label], err
		}
	}
}
