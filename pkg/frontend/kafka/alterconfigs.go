package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/groupconfig"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/authz"
)

// configResource is what has configs.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// editable is the configs of a topic or a group.
type editable interface {
	Reset()
	Change(op kmsg.IncrementalAlterConfigOp, name string, value *string) error
}

// AlterConfigs replaces all configs of a topic or a group: those that it does not name go back to their defaults.
func handleAlterConfigs(ctx context.Context, c *client, req *kmsg.AlterConfigsRequest) kmsg.Response {
	resourceOf := func(r kmsg.AlterConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	}
	errs := administer(ctx, req.Resources, resourceOf, func(ctx context.Context, i int) error {
		return alterConfigs(ctx, c, resourceOf(req.Resources[i]), req.ValidateOnly, func(configs editable) error {
			configs.Reset()
			named := map[string]bool{}
			for _, config := range req.Resources[i].Configs {
				if named[config.Name] {
					return fmt.Errorf("%s: %w", config.Name, errNamedTwice)
				}
				named[config.Name] = true
				if err := configs.Change(kmsg.IncrementalAlterConfigOpSet, config.Name, config.Value); err != nil {
					return err
				}
			}
			return nil
		})
	})
	resp := kmsg.NewPtrAlterConfigsResponse()
	for i, r := range req.Resources {
		out := kmsg.AlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		out.ErrorCode, out.ErrorMessage = adminResult(errs[i])
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// alterConfigs stores all changes that edit makes to a resource's configs, or none. edit may be called more than once.
func alterConfigs(ctx context.Context, c *client, r configResource, validateOnly bool, edit func(editable) error) error {
	if r.kind == kmsg.ConfigResourceTypeGroupConfig {
		return alterGroupConfigs(ctx, c, r.name, validateOnly, edit)
	}
	if r.kind != kmsg.ConfigResourceTypeTopic {
		return cmp.Or(c.onCluster(ctx, authz.AlterClusterConfigs),
			fmt.Errorf("%w: only the configs of topics and groups can be changed; a broker's settings are at %s",
				errBadRequest, "/admin/v2/brokers/configuration"))
	}
	info, err := c.describe(ctx, r.name, authz.AlterConfigs)
	if err != nil {
		return err
	}
	t, err := c.front.configsOf(ctx, info.Name)
	if err != nil {
		return err
	}
	next := t.Configs()
	if err := cmp.Or(edit(next), next.Check(t.Configs(), c.front.configLimits())); err != nil || validateOnly {
		return err
	}
	var refused error
	var change audit.Change
	err = c.front.core.Catalog.Policies.EditTopicPolicies(ctx, info.Name, func(p *policy.Policies) {
		t.Own = *p
		configs := t.Configs()
		if refused = edit(configs); refused == nil {
			change = audit.Difference(c.front.topicResource(r.name), t.Configs(), configs)
			*p = t.With(configs)
		}
	})
	if err = cmp.Or(refused, err); err == nil {
		audit.NoteChange(ctx, change) // in place of the one in the terms of policies
	}
	return err
}

func alterGroupConfigs(ctx context.Context, c *client, id string, validateOnly bool, edit func(editable) error) error {
	var change audit.Change
	err := c.front.shares.AlterConfigs(ctx, c.identity, id, validateOnly, func(g *groupconfig.Record) error {
		before := json.RawMessage(asJSON(g))
		err := edit(g)
		change = audit.Difference("group:"+id, before, g)
		return err
	})
	if err == nil {
		audit.NoteChange(ctx, change)
	}
	return aboutGroup(err)
}

// IncrementalAlterConfigs changes the configs that it names, and keeps the others.
func handleIncrementalAlterConfigs(ctx context.Context, c *client, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	resourceOf := func(r kmsg.IncrementalAlterConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	}
	errs := administer(ctx, req.Resources, resourceOf, func(ctx context.Context, i int) error {
		if clearsThrottles(req.Resources[i]) {
			return c.onCluster(ctx, authz.AlterClusterConfigs)
		}
		return alterConfigs(ctx, c, resourceOf(req.Resources[i]), req.ValidateOnly, func(configs editable) error {
			seen := map[string]bool{}
			for _, config := range req.Resources[i].Configs {
				if seen[config.Name] {
					return fmt.Errorf("%s: %w", config.Name, errNamedTwice)
				}
				seen[config.Name] = true
				if err := configs.Change(config.Op, config.Name, config.Value); err != nil {
					return err
				}
			}
			return nil
		})
	})
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i, r := range req.Resources {
		out := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		out.ErrorCode, out.ErrorMessage = adminResult(errs[i])
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// clearsThrottles recognizes the last step of kafka-reassign-partitions.sh --verify. A broker has no such throttles to remove.
func clearsThrottles(r kmsg.IncrementalAlterConfigsRequestResource) bool {
	throttles := []string{
		"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second",
	}
	return r.ResourceType == kmsg.ConfigResourceTypeBroker &&
		!slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
			return c.Op != kmsg.IncrementalAlterConfigOpDelete || !slices.Contains(throttles, c.Name)
		})
}
