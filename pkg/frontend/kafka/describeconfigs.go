package kafka

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// maxConfigResources bounds those of one request, since the answer for each is a hundred times its size.
const maxConfigResources = 20_000

// DescribeConfigs shows the configs of a topic to those who may use it. Of a broker it shows the defaults for new topics.
func handleDescribeConfigs(ctx context.Context, c *client, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, adminPatience)
	defer cancel()
	resp := kmsg.NewPtrDescribeConfigsResponse()
	req.Resources = distinct(req.Resources, func(r kmsg.DescribeConfigsRequestResource) string {
		return fmt.Sprintf("%d %q %q", r.ResourceType, r.ResourceName, r.ConfigNames)
	})
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(req.Resources))
	jobs.All(len(req.Resources), func(i int) {
		r, out := &req.Resources[i], &resp.Resources[i]
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		if i >= maxConfigResources {
			out.ErrorCode = codeBadAdminRequest
			return
		}
		entries, err := configEntries(ctx, c, r.ResourceType, r.ResourceName)
		out.ErrorCode, out.ErrorMessage = adminResult(err)
		for _, e := range entries {
			if len(r.ConfigNames) > 0 && !slices.Contains(r.ConfigNames, e.Name) {
				continue
			}
			config := kmsg.DescribeConfigsResponseResourceConfig{
				Name: e.Name, Value: &e.Value, Source: e.Source, ConfigType: e.Type,
				IsDefault: e.Source == kmsg.ConfigSourceDefaultConfig, ReadOnly: r.ResourceType == kmsg.ConfigResourceTypeBroker,
			}
			if req.IncludeSynonyms {
				config.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
					{Name: e.Name, Value: &e.Value, Source: e.Source},
				}
			}
			out.Configs = append(out.Configs, config)
		}
	})
	return resp
}

func configEntries(ctx context.Context, c *client, kind kmsg.ConfigResourceType, name string) ([]topicconfig.Entry, error) {
	if kind == kmsg.ConfigResourceTypeBroker {
		if err := c.onCluster(ctx, authz.SeeBrokerConfigs); err != nil {
			return nil, err
		}
		return c.front.brokerEntries(ctx, name)
	}
	if kind == kmsg.ConfigResourceTypeGroupConfig {
		entries, err := c.front.shares.ConfigEntries(ctx, c.identity, name)
		return entries, aboutGroup(err)
	}
	if kind != kmsg.ConfigResourceTypeTopic {
		return nil, fmt.Errorf("%w: only topics, groups and brokers have configs, not resources of type %d", errBadRequest, kind)
	}
	info, err := c.describe(ctx, name, authz.DescribeConfigs)
	if err != nil {
		return nil, err
	}
	t, err := c.front.configsOf(ctx, info.Name)
	if err != nil {
		return nil, err
	}
	return t.Entries(), nil
}

// brokerEntries returns none for the empty id, which asks for what was set for all brokers through Kafka's protocol.
func (f *Frontend) brokerEntries(ctx context.Context, id string) ([]topicconfig.Entry, error) {
	if id == "" {
		return nil, nil
	}
	if _, err := strconv.ParseUint(id, 10, 31); err != nil {
		return nil, fmt.Errorf("%w: %.200q is not the id of a broker", errBadRequest, id)
	}
	inherited, err := f.inheritedIn(ctx, f.own.Namespace)
	if err != nil {
		return nil, err
	}
	rules := f.core.Catalog.Rules()
	static := func(name string, value any, kind kmsg.ConfigType) topicconfig.Entry {
		return topicconfig.Entry{Name: name, Value: fmt.Sprint(value), Type: kind, Source: kmsg.ConfigSourceStaticBrokerConfig}
	}
	return append(topicconfig.BrokerEntries(inherited, f.core.Options.MaxMessageSize),
		static("auto.create.topics.enable", !rules.DisableAutoTopicCreation, kmsg.ConfigTypeBoolean),
		static("broker.id", id, kmsg.ConfigTypeInt),
		static("default.replication.factor", 1, kmsg.ConfigTypeInt),
		static("delete.topic.enable", true, kmsg.ConfigTypeBoolean),
		static("inter.broker.protocol.version", kafkaVersion, kmsg.ConfigTypeString),
		static("node.id", id, kmsg.ConfigTypeInt),
		static("num.partitions", rules.DefaultPartitions, kmsg.ConfigTypeInt),
	), nil
}

// ListConfigResources names the topics, the brokers, and the groups that have configs. Version 0 asks only for clients' metrics.
func handleListConfigResources(ctx context.Context, c *client, req *kmsg.ListConfigResourcesRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, adminPatience)
	defer cancel()
	resp := kmsg.NewPtrListConfigResourcesResponse()
	resp.ErrorCode, _ = adminResult(c.onCluster(ctx, authz.SeeBrokerConfigs))
	if resp.ErrorCode != 0 {
		return resp
	}
	if req.Version > 0 && len(req.ResourceTypes) == 0 {
		req.ResourceTypes = []int8{
			int8(kmsg.ConfigResourceTypeTopic), int8(kmsg.ConfigResourceTypeBroker), int8(kmsg.ConfigResourceTypeGroupConfig),
		}
	}
	for _, kind := range distinct(req.ResourceTypes, itself) {
		names, code := configResources(ctx, c, kmsg.ConfigResourceType(kind))
		if code != 0 {
			resp.ErrorCode, resp.ConfigResources = code, nil
			break
		}
		for _, name := range names {
			resp.ConfigResources = append(resp.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: kind})
		}
	}
	return resp
}

func configResources(ctx context.Context, c *client, kind kmsg.ConfigResourceType) (names []string, code int16) {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		topics, err := c.allTopics(ctx)
		code, _ = adminResult(err)
		for _, t := range topics {
			names = append(names, t.name)
		}
		slices.Sort(names)
	case kmsg.ConfigResourceTypeBroker:
		for _, n := range c.front.brokers(ctx, c.listener).nodes {
			names = append(names, fmt.Sprint(n.id))
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		ids, err := c.front.shares.Configured(ctx, c.identity)
		code, _ = adminResult(err)
		names = ids
	case kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics:
	default:
		code = codeUnsupportedVersion
	}
	return names, code
}
