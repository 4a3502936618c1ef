package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
)

// The types of the parts of an entity.
const (
	typeUser     = "user"
	typeClientID = "client-id"
	typeIP       = "ip" // has no quotas here
)

// entityParts returns the names by their types. As on the wire, the default is nil.
func entityParts(e quota.Entity) map[string]*string {
	parts := map[string]*string{}
	for t, name := range map[string]string{typeUser: e.User, typeClientID: e.ClientID} {
		if name == quota.Default {
			parts[t] = nil
		} else if name != "" {
			parts[t] = &name
		}
	}
	return parts
}

// DescribeQuotas lists the entities that match all components of the request.
func (c accessCall) DescribeQuotas(ctx context.Context, req *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	var all []quota.Quota
	err := cmp.Or(c.authorize(ctx, authz.DescribeClusterConfigs), checkComponents(req.Components))
	if err == nil {
		all, err = c.Store.Quotas(ctx)
	}
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	resp.ErrorCode, resp.ErrorMessage = accessResult(err)
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // Java's client cannot read null
	for _, q := range all {
		parts := entityParts(q.Entity)
		if !matchesQuotaFilter(req, parts) {
			continue
		}
		var entry kmsg.DescribeClientQuotasResponseEntry
		for _, t := range slices.Sorted(maps.Keys(parts)) {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: t, Name: parts[t]})
		}
		for _, key := range slices.Sorted(maps.Keys(q.Rates)) {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: string(key), Value: q.Rates[key]})
		}
		resp.Entries = append(resp.Entries, entry)
	}
	return resp
}

func checkComponents(components []kmsg.DescribeClientQuotasRequestComponent) error {
	unused := map[string]bool{typeUser: true, typeClientID: true, typeIP: true}
	for _, c := range components {
		switch {
		case !unused[c.EntityType]:
			return fmt.Errorf("%w: the entity type %.100q is unknown, or named twice", quota.ErrInvalid, c.EntityType)
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny,
			c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
			return fmt.Errorf("%w: the match type is unknown, or lacks its name", quota.ErrInvalid)
		}
		unused[c.EntityType] = false
	}
	return nil
}

func matchesQuotaFilter(req *kmsg.DescribeClientQuotasRequest, parts map[string]*string) bool {
	for _, c := range req.Components {
		switch name, has := parts[c.EntityType]; {
		case !has, c.MatchType == kmsg.QuotasMatchTypeDefault && name != nil,
			c.MatchType == kmsg.QuotasMatchTypeExact && (name == nil || *name != *c.Match):
			return false
		}
	}
	return !req.Strict || len(parts) == len(req.Components)
}

// AlterQuotas makes all changes of each entity, or none.
func (c accessCall) AlterQuotas(ctx context.Context, req *kmsg.AlterClientQuotasRequest) kmsg.Response {
	denied := c.authorize(ctx, authz.AlterClusterConfigs)
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for _, entry := range req.Entries {
		change, invalid := quotaChangeIn(entry)
		err := cmp.Or(denied, invalid)
		if err == nil && !req.ValidateOnly {
			err = c.Store.ChangeQuota(ctx, change)
		}
		var answer kmsg.AlterClientQuotasResponseEntry
		answer.ErrorCode, answer.ErrorMessage = accessResult(err)
		for _, part := range entry.Entity {
			answer.Entity = append(answer.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, answer)
	}
	return resp
}

func quotaChangeIn(entry kmsg.AlterClientQuotasRequestEntry) (quota.Change, error) {
	change := quota.Change{Rates: map[quota.Key]*float64{}}
	fields := map[string]*string{typeUser: &change.User, typeClientID: &change.ClientID}
	for _, part := range entry.Entity {
		switch field := fields[part.Type]; {
		case field == nil || *field != "":
			return change, fmt.Errorf("%w: an entity has a user, a client-id or both, but not %.100q", quota.ErrInvalid, part.Type)
		case part.Name == nil:
			*field = quota.Default
		case *part.Name == "" || *part.Name == quota.Default:
			return change, fmt.Errorf("%w: a %s cannot be named %q", quota.ErrInvalid, part.Type, *part.Name)
		default:
			*field = *part.Name
		}
	}
	for _, op := range entry.Ops {
		if !op.Remove {
			change.Rates[quota.Key(op.Key)] = &op.Value
		} else if key := quota.Key(op.Key); key == quota.Producer || key == quota.Consumer { // consoles remove every key that is empty
			change.Rates[key] = nil
		}
	}
	return change, change.Validate()
}
