package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
)

// logDir is the only one that a broker shows. The messages are on the bookies.
const logDir = "/bookies"

// DescribeLogDirs tells the sizes of the partitions that this broker leads and that the client may use.
func handleDescribeLogDirs(ctx context.Context, c *client, req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, adminPatience)
	defer cancel()
	resp, dir := kmsg.NewPtrDescribeLogDirsResponse(), kmsg.NewDescribeLogDirsResponseDir()
	if err := c.onCluster(ctx, authz.SeeBrokers); err != nil {
		resp.ErrorCode, _ = adminResult(err)
		return resp
	}
	topics, err := topicsOfLogDirs(ctx, c, req)
	dir.Dir = logDir
	if err != nil {
		dir.ErrorCode, topics = codeStorageError, nil
	}
	closed := map[naming.TopicName]int64{}
	for _, t := range c.front.core.Sweeper.Closed() {
		if t.Summary != nil {
			closed[t.Name] = t.Summary.Bytes
		}
	}
	for i, t := range topics {
		out := kmsg.DescribeLogDirsResponseDirTopic{Topic: t.name}
		for index := int32(0); t.err == nil && int(index) < partitionCount(t.info); index++ {
			name, _ := partitionName(t.info, index)
			if c.front.core.Owners.Owned(name) == nil || req.Topics != nil && !slices.Contains(req.Topics[i].Partitions, index) {
				continue
			}
			if size, err := c.front.sizeOf(ctx, name, closed); err == nil {
				out.Partitions = append(out.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: index, Size: size})
			}
		}
		if len(out.Partitions) > 0 {
			dir.Topics = append(dir.Topics, out)
		}
	}
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}

// topicsOfLogDirs returns the topics of the request in its order, or all. A topic that is named again has an error.
func topicsOfLogDirs(ctx context.Context, c *client, req *kmsg.DescribeLogDirsRequest) ([]namedTopic, error) {
	if req.Topics == nil {
		return c.allTopics(ctx)
	}
	topics, seen := make([]namedTopic, len(req.Topics)), map[string]bool{}
	for i := range topics {
		t := &topics[i]
		t.name, t.err = req.Topics[i].Topic, errNamedTwice
		if !seen[t.name] {
			t.info, t.err = c.describe(ctx, t.name, authz.Lookup)
		}
		seen[t.name] = true
	}
	return topics, ctx.Err()
}

// sizeOf opens a partition only if the sweeper does not know its size. One that nobody has used yet has none.
func (f *Frontend) sizeOf(ctx context.Context, name naming.TopicName, closed map[naming.TopicName]int64) (int64, error) {
	if f.core.Topics.Serving(name.String()) == nil {
		if size, known := closed[name]; known {
			return size, nil
		}
		if created, err := f.core.Catalog.IsCreated(ctx, name); !created {
			return 0, err
		}
	}
	stats, err := f.core.Topics.Admin.TopicStats(ctx, name)
	return stats.StorageSize, err
}
