package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACL is one binding.
type ACL struct {
	Resource              kmsg.ACLResourceType
	Pattern               kmsg.ACLResourcePatternType
	Name, Principal, Host string
	Operation             kmsg.ACLOperation
	Permission            kmsg.ACLPermissionType
}

func (a ACL) String() string {
	return fmt.Sprintf("%v %s from %s %v on %v %v %s", a.Permission, a.Principal, a.Host, a.Operation, a.Pattern, a.Resource, a.Name)
}

// ACLs returns all. A cluster without an authorizer answers kerr.SecurityDisabled.
func (c *Client) ACLs(ctx context.Context) (all []ACL, _ error) {
	filter := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations()
	results, err := c.admin.DescribeACLs(ctx, filter.Allow().AllowHosts().Deny().DenyHosts())
	for _, r := range results {
		if r.Err != nil {
			return nil, c.refusedWith("the ACLs", r.Err, r.ErrMessage)
		}
		for _, a := range r.Described {
			all = append(all, ACL{a.Type, a.Pattern, a.Name, a.Principal, a.Host, a.Operation, a.Permission})
		}
	}
	return all, c.failed("DescribeAcls", err)
}

// CreateACLs tries all, and returns the first refusal.
func (c *Client) CreateACLs(ctx context.Context, acls []ACL) (refused error) {
	for some := range slices.Chunk(acls, perRequest) {
		req := kmsg.NewPtrCreateACLsRequest()
		for _, a := range some {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern, Principal: a.Principal, Host: a.Host,
				Operation: a.Operation, PermissionType: a.Permission,
			})
		}
		resp, err := ask[*kmsg.CreateACLsResponse](ctx, c, c.conns, req)
		if err != nil {
			return err
		}
		for i, r := range resp.Results[:min(len(resp.Results), len(some))] {
			refused = cmp.Or(refused, c.refused(fmt.Sprintf("the ACL %q", some[i]), r.ErrorCode, r.ErrorMessage))
		}
	}
	return refused
}

// Quota is one value of one entity.
type Quota struct {
	Entity kadm.ClientQuotaEntity // sorted by type
	Key    string
	Value  float64
}

// String is the same for equal quotas.
func (q Quota) String() string { return fmt.Sprintf("%s=%v", q.Name(), q.Value) }

// Name is the entity and the key.
func (q Quota) Name() string {
	var b strings.Builder
	for _, e := range q.Entity {
		if e.Name == nil {
			fmt.Fprintf(&b, "default %s ", e.Type)
		} else {
			fmt.Fprintf(&b, "%s %q ", e.Type, *e.Name)
		}
	}
	return b.String() + q.Key
}

// MayWrite returns an error if the client may not produce to the topics, or commit offsets for the groups. A cluster that does
// not report a client's permissions passes.
func (c *Client) MayWrite(ctx context.Context, topics, groups []string) error {
	lacks := func(allowed []kadm.ACLOperation, op kadm.ACLOperation) bool {
		return len(allowed) > 0 && !slices.Contains(allowed, op) && !slices.Contains(allowed, kadm.OpAll)
	}
	for some := range slices.Chunk(topics, perRequest) {
		m, err := c.admin.Metadata(kadm.WithAuthorizedOps(ctx), some...)
		if err != nil {
			return c.failed("Metadata", err)
		}
		for _, t := range m.Topics.Sorted() {
			if lacks(t.AuthorizedOperations, kadm.OpWrite) {
				return c.refused("Write to the topic "+t.Topic, kerr.TopicAuthorizationFailed.Code, nil)
			}
		}
	}
	for some := range slices.Chunk(groups, perRequest) {
		described, err := c.admin.DescribeGroups(ctx, some...)
		if err != nil {
			return c.failed("DescribeGroups", err)
		}
		for _, g := range described.Sorted() {
			if lacks(g.AuthorizedOperations, kadm.OpRead) {
				return c.refused("Read of the group "+g.Group, kerr.GroupAuthorizationFailed.Code, nil)
			}
		}
	}
	return nil
}

// Serves reports whether the cluster knows a request.
func (c *Client) Serves(ctx context.Context, key kmsg.Key) (bool, error) {
	req := &kmsg.ApiVersionsRequest{ClientSoftwareName: clientID, ClientSoftwareVersion: "1"}
	resp, err := ask[*kmsg.ApiVersionsResponse](ctx, c, c.conns, req)
	if err != nil {
		return false, err
	}
	known := slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(key) })
	return known, c.refused("ApiVersions", resp.ErrorCode, nil)
}

// Quotas returns all.
func (c *Client) Quotas(ctx context.Context) (all []Quota, _ error) {
	described, err := c.admin.DescribeClientQuotas(ctx, false, nil)
	for _, q := range described {
		slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return cmp.Compare(a.Type, b.Type) })
		for _, v := range q.Values {
			all = append(all, Quota{q.Entity, v.Key, v.Value})
		}
	}
	return all, c.failed("DescribeClientQuotas", err)
}

// SetQuota leaves the entity's other values alone.
func (c *Client) SetQuota(ctx context.Context, q Quota) error {
	results, err := c.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{
		{Entity: q.Entity, Ops: []kadm.AlterClientQuotaOp{{Key: q.Key, Value: q.Value}}},
	})
	if err != nil || len(results) == 0 {
		return c.failed("AlterClientQuotas", err)
	}
	return c.refusedWith("the quota "+q.String(), results[0].Err, results[0].ErrMessage)
}

// Users returns those that have a password for SCRAM.
func (c *Client) Users(ctx context.Context) (names []string, _ error) {
	if known, err := c.Serves(ctx, kmsg.DescribeUserSCRAMCredentials); !known {
		return nil, err
	}
	users, err := c.admin.DescribeUserSCRAMs(ctx)
	return slices.Sorted(maps.Keys(users)), c.failed("DescribeUserScramCredentials", err)
}
