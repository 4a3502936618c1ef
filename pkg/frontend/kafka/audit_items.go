package kafka

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/observe/audit"
	"geminga/pkg/security/acl"
)

// itemsOf returns the changes that a request has asked for. It returns none for a request that only reads or validates, and for
// the work of producers and consumers. A response has its items in the order of the request.
func (a *auditor) itemsOf(req kmsg.Request, resp kmsg.Response, noted []audit.Change) []auditItem {
	if _, isMetadata := req.(*kmsg.MetadataRequest); isMetadata { // it notes the topics that it has created
		return itemsFrom(noted, func(_ int, c audit.Change) auditItem { return auditItem{resource: c.Resource} })
	}
	if _, reads := resp.(withBatches); reads || onlyValidates(req) {
		return nil
	}
	f := a.client.front
	for _, find := range []func(kmsg.Request, kmsg.Response) []auditItem{f.topicItems, f.configItems, accessItems, a.groupItems} {
		if items := find(req, resp); items != nil {
			return items
		}
	}
	return nil
}

func onlyValidates(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		return req.ValidateOnly
	case *kmsg.CreatePartitionsRequest:
		return req.ValidateOnly
	case *kmsg.AlterConfigsRequest:
		return req.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		return req.ValidateOnly
	case *kmsg.AlterClientQuotasRequest:
		return req.ValidateOnly
	}
	return false
}

func itemsFrom[T any](all []T, item func(i int, of T) auditItem) (items []auditItem) {
	for i, of := range all {
		items = append(items, item(i, of))
	}
	return items
}

func asJSON(v any) string {
	text, _ := json.Marshal(v) // texts and numbers always encode
	return string(text)
}

// topicResource names a topic as authz.Request.Resource does.
func (f *Frontend) topicResource(name string) string {
	if full, err := f.topicName(name); err == nil {
		name = full.String()
	}
	return "topic:" + name
}

func (f *Frontend) partitionResource(topic string, index int32) string {
	return fmt.Sprint(f.topicResource(topic), "-partition-", index)
}

func (f *Frontend) topicItems(req kmsg.Request, resp kmsg.Response) (items []auditItem) {
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return itemsFrom(req.(*kmsg.CreateTopicsRequest).Topics, func(i int, t kmsg.CreateTopicsRequestTopic) auditItem {
			configs := map[string]*string{}
			for _, c := range t.Configs {
				configs[c.Name] = shownConfig(c.Value, resp.Topics[i].ErrorCode)
			}
			made := map[string]any{"partitions": max(t.NumPartitions, resp.Topics[i].NumPartitions), "configs": configs}
			return auditItem{f.topicResource(t.Topic), asJSON(made), resp.Topics[i].ErrorCode}
		})
	case *kmsg.DeleteTopicsResponse:
		return itemsFrom(resp.Topics, func(_ int, t kmsg.DeleteTopicsResponseTopic) auditItem {
			if t.Topic == nil {
				return auditItem{fmt.Sprintf("topic:%x", t.TopicID), "", t.ErrorCode}
			}
			return auditItem{f.topicResource(*t.Topic), "", t.ErrorCode}
		})
	case *kmsg.CreatePartitionsResponse:
		return itemsFrom(req.(*kmsg.CreatePartitionsRequest).Topics, func(i int, t kmsg.CreatePartitionsRequestTopic) auditItem {
			return auditItem{f.topicResource(t.Topic), fmt.Sprint(t.Count), resp.Topics[i].ErrorCode}
		})
	case *kmsg.DeleteRecordsResponse:
		for i, t := range req.(*kmsg.DeleteRecordsRequest).Topics {
			for j, p := range resp.Topics[i].Partitions {
				start := max(p.LowWatermark, t.Partitions[j].Offset)
				items = append(items, auditItem{f.partitionResource(t.Topic, p.Partition), fmt.Sprint(start), p.ErrorCode})
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		for i, t := range req.(*kmsg.AlterPartitionAssignmentsRequest).Topics {
			if len(t.Partitions) > 0 {
				code := resp.Topics[i].Partitions[0].ErrorCode
				items = append(items, auditItem{f.topicResource(t.Topic), asJSON(t.Partitions[0].Replicas), code})
			}
		}
	case *kmsg.WriteTxnMarkersResponse:
		return f.markerItems(resp)
	}
	return items
}

func (f *Frontend) markerItems(resp *kmsg.WriteTxnMarkersResponse) (items []auditItem) {
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				abort := fmt.Sprint("the transaction of producer ", m.ProducerID, " is aborted")
				items = append(items, auditItem{f.partitionResource(t.Topic, p.Partition), abort, p.ErrorCode})
			}
		}
	}
	return items
}

// shownConfig hides the value of a config that was refused. It may be one of a broker, such as a password.
func shownConfig(value *string, code int16) *string {
	if code != 0 && value != nil {
		return new("***")
	}
	return value
}

func (f *Frontend) configResource(kind kmsg.ConfigResourceType, name string) string {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return f.topicResource(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return "group:" + name
	default:
		return strings.ToLower(kind.String()) + ":" + name
	}
}

func (f *Frontend) configItems(req kmsg.Request, resp kmsg.Response) []auditItem {
	switch resp := resp.(type) {
	case *kmsg.AlterConfigsResponse:
		return itemsFrom(req.(*kmsg.AlterConfigsRequest).Resources, func(i int, r kmsg.AlterConfigsRequestResource) auditItem {
			configs, code := map[string]*string{}, resp.Resources[i].ErrorCode
			for _, c := range r.Configs {
				configs[c.Name] = shownConfig(c.Value, code)
			}
			return auditItem{f.configResource(r.ResourceType, r.ResourceName), asJSON(configs), code}
		})
	case *kmsg.IncrementalAlterConfigsResponse:
		resources := req.(*kmsg.IncrementalAlterConfigsRequest).Resources
		return itemsFrom(resources, func(i int, r kmsg.IncrementalAlterConfigsRequestResource) auditItem {
			configs, code := map[string]*string{}, resp.Resources[i].ErrorCode
			for _, c := range r.Configs {
				configs[c.Name] = shownConfig(c.Value, code)
			}
			return auditItem{f.configResource(r.ResourceType, r.ResourceName), asJSON(configs), code}
		})
	}
	return nil
}

func accessItems(req kmsg.Request, resp kmsg.Response) []auditItem {
	switch resp := resp.(type) {
	case *kmsg.CreateACLsResponse:
		req := req.(*kmsg.CreateACLsRequest)
		return itemsFrom(req.Creations, func(i int, r kmsg.CreateACLsRequestCreation) auditItem {
			return auditItem{"acl:" + bindingIn(req.Version, r).String(), "", resp.Results[i].ErrorCode}
		})
	case *kmsg.DeleteACLsResponse:
		return deletedACLs(resp)
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		changes := map[string][]string{}
		for _, d := range req.(*kmsg.AlterUserSCRAMCredentialsRequest).Deletions {
			changes[d.Name] = append(changes[d.Name], "password deleted")
		}
		for _, u := range req.(*kmsg.AlterUserSCRAMCredentialsRequest).Upsertions {
			changes[u.Name] = append(changes[u.Name], "password set")
		}
		return itemsFrom(resp.Results, func(_ int, r kmsg.AlterUserSCRAMCredentialsResponseResult) auditItem {
			return auditItem{"user:" + r.User, strings.Join(changes[r.User], ", "), r.ErrorCode}
		})
	case *kmsg.AlterClientQuotasResponse:
		return itemsFrom(req.(*kmsg.AlterClientQuotasRequest).Entries, func(i int, e kmsg.AlterClientQuotasRequestEntry) auditItem {
			change, _ := quotaChangeIn(e) // a bad one has failed
			return auditItem{change.Entity.Resource(), asJSON(change.Rates), resp.Entries[i].ErrorCode}
		})
	}
	return nil
}

func deletedACLs(resp *kmsg.DeleteACLsResponse) (items []auditItem) {
	for _, r := range resp.Results {
		if r.ErrorCode != 0 {
			return []auditItem{{"acl:", "", r.ErrorCode}} // all filters have the same
		}
		for _, m := range r.MatchingACLs {
			b := acl.Binding{
				Pattern: acl.Pattern{
					ResourceType: acl.ResourceType(m.ResourceType), PatternType: acl.PatternType(m.ResourcePatternType), Name: m.ResourceName,
				},
				Principal: m.Principal, Host: m.Host, Operation: acl.Operation(m.Operation), Permission: acl.Permission(m.PermissionType),
			}
			items = append(items, auditItem{resource: "acl:" + b.String()})
		}
	}
	return items
}

func (a *auditor) groupItems(req kmsg.Request, resp kmsg.Response) []auditItem {
	switch resp := resp.(type) {
	case *kmsg.DeleteGroupsResponse:
		return itemsFrom(resp.Groups, func(_ int, g kmsg.DeleteGroupsResponseGroup) auditItem {
			return auditItem{"group:" + g.Group, "", g.ErrorCode}
		})
	case *kmsg.OffsetCommitResponse:
		return a.resetItems(req.(*kmsg.OffsetCommitRequest), resp)
	case *kmsg.OffsetDeleteResponse:
		req, deleted := req.(*kmsg.OffsetDeleteRequest), map[string]any{}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				deleted[fmt.Sprint(t.Topic, "/", p.Partition)] = nil
			}
		}
		return []auditItem{{"group:" + req.Group, asJSON(deleted), firstCode(resp)}}
	case *kmsg.AlterShareGroupOffsetsResponse:
		req, starts := req.(*kmsg.AlterShareGroupOffsetsRequest), map[string]int64{}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				starts[fmt.Sprint(t.Topic, "/", p.Partition)] = p.StartOffset
			}
		}
		return []auditItem{{"group:" + req.GroupID, asJSON(starts), firstCode(resp)}}
	case *kmsg.DeleteShareGroupOffsetsResponse:
		req, deleted := req.(*kmsg.DeleteShareGroupOffsetsRequest), map[string]any{}
		for _, t := range req.Topics {
			deleted[t.Topic] = nil
		}
		return []auditItem{{"group:" + req.GroupID, asJSON(deleted), firstCode(resp)}}
	}
	return nil
}
