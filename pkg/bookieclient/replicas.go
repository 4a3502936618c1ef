package bookieclient

import "geminga/pkg/ledger"

// Replicas returns how many bookies hold a group, or 0 if the client has not heard of it.
func (c *Client) Replicas(group ledger.GroupID) int {
	return len(c.topology.current().groups[group].replicas)
}
