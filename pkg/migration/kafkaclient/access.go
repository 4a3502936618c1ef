package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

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
	resp, err := ask[*kmsg.DescribeACLsResponse](ctx, c, c.conns, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			all = append(all,
				ACL{r.ResourceType, r.ResourcePatternType, r.ResourceName, a.Principal, a.Host, a.Operation, a.PermissionType})
		}
	}
	return all, c.refused("the ACLs", resp.ErrorCode, resp.ErrorMessage)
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
	Entity []kmsg.AlterClientQuotasRequestEntryEntity // by type
	Key    string
	Value  float64
}

// String is the same for equal quotas.
func (q Quota) String() string {
	var b strings.Builder
	for _, e := range q.Entity {
		if e.Name == nil {
			fmt.Fprintf(&b, "default %s ", e.Type)
		} else {
			fmt.Fprintf(&b, "%s %q ", e.Type, *e.Name)
		}
	}
	return fmt.Sprintf("%s%s=%v", b.String(), q.Key, q.Value)
}

// Serves reports whether the cluster knows a request.
func (c *Client) Serves(ctx context.Context, key kmsg.Key) (bool, error) {
	req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "geminga-migrate", ClientSoftwareVersion: "1"}
	resp, err := ask[*kmsg.ApiVersionsResponse](ctx, c, c.conns, req)
	if err != nil {
		return false, err
	}
	known := slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(key) })
	return known, c.refused("ApiVersions", resp.ErrorCode, nil)
}

// Quotas returns all.
func (c *Client) Quotas(ctx context.Context) (all []Quota, _ error) {
	resp, err := ask[*kmsg.DescribeClientQuotasResponse](ctx, c, c.conns, kmsg.NewPtrDescribeClientQuotasRequest())
	if err != nil {
		return nil, err
	}
	for _, entry := range resp.Entries {
		var entity []kmsg.AlterClientQuotasRequestEntryEntity
		for _, e := range entry.Entity {
			entity = append(entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: e.Type, Name: e.Name})
		}
		slices.SortFunc(entity, func(a, b kmsg.AlterClientQuotasRequestEntryEntity) int { return cmp.Compare(a.Type, b.Type) })
		for _, v := range entry.Values {
			all = append(all, Quota{entity, v.Key, v.Value})
		}
	}
	return all, c.refused("the quotas", resp.ErrorCode, resp.ErrorMessage)
}

// SetQuota leaves the entity's other values alone.
func (c *Client) SetQuota(ctx context.Context, q Quota) error {
	resp, err := ask[*kmsg.AlterClientQuotasResponse](ctx, c, c.conns, &kmsg.AlterClientQuotasRequest{
		Entries: []kmsg.AlterClientQuotasRequestEntry{
			{Entity: q.Entity, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: q.Key, Value: q.Value}}},
		},
	})
	if err != nil {
		return err
	}
	for _, e := range resp.Entries {
		err = c.refused("the quota "+q.String(), e.ErrorCode, e.ErrorMessage)
	}
	return err
}

// Users returns those that have a password for SCRAM.
func (c *Client) Users(ctx context.Context) (names []string, _ error) {
	if known, err := c.Serves(ctx, kmsg.DescribeUserSCRAMCredentials); !known {
		return nil, err
	}
	resp, err := ask[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, c, c.conns, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Results {
		names = append(names, r.User)
	}
	slices.Sort(names)
	return names, c.refused("the users", resp.ErrorCode, resp.ErrorMessage)
}
