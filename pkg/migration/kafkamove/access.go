package kafkamove

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// access is about Kafka's ACLs and quotas.
type access struct {
	acls, quotas  int
	missingACLs   []kafkaclient.ACL
	missingQuotas []kafkaclient.Quota
	entries       map[string]string // for the journal, besides those of the missing ones
}

// readAccess does nothing once all topics are switched, since Geminga's own rules count from then on.
func (j *Job) readAccess(ctx context.Context, s *survey) error {
	if s.isSwitched() {
		return nil
	}
	for _, part := range []struct {
		name string
		read func(context.Context, *survey) error
	}{{ACLs, j.readACLs}, {Quotas, j.readQuotas}} {
		if j.skips(part.name) {
			continue
		}
		if err := part.read(ctx, s); retryable(err) {
			return err
		} else if err != nil {
			s.findings.Add(migration.Blocker, fmt.Sprintf("A request is refused. --skip %s goes on without it.", part.name), err.Error())
		}
	}
	users, err := j.kafka.Users(ctx)
	if len(users) > 0 {
		known, _ := j.geminga.Users(ctx) // after an error, all are named
		for _, name := range without(users, known) {
			s.findings.Add(migration.Note, "Kafka does not show SCRAM's passwords, so set them again on Geminga.", name)
		}
	} else if err != nil {
		s.findings.Add(migration.Note, "Kafka's users cannot be listed. Set SCRAM's passwords again on Geminga.", err.Error())
	}
	return nil
}

// without compares by the printed form, and sorts by it.
func without[T any](all, others []T) (rest []T) {
	known := map[string]bool{}
	for _, item := range others {
		known[fmt.Sprint(item)] = true
	}
	rest = slices.DeleteFunc(slices.Clone(all), func(item T) bool { return known[fmt.Sprint(item)] })
	slices.SortFunc(rest, func(a, b T) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return rest
}

func (j *Job) readQuotas(ctx context.Context, s *survey) error {
	known, err := j.kafka.Serves(ctx, kmsg.DescribeClientQuotas)
	if !known {
		s.findings.Add(migration.Note, "This Kafka does not show its quotas, so they are not copied.")
		return err
	}
	source, err := j.kafka.Quotas(ctx)
	if len(source) == 0 {
		return err
	}
	target, err := j.geminga.Quotas(ctx)
	if err == nil {
		s.compareQuotas(source, target)
	}
	return err
}

// compareQuotas sets a quota only if Geminga has none yet, or still has the value that was last copied.
func (s *survey) compareQuotas(source, target []kafkaclient.Quota) {
	s.access.quotas = len(source)
	onTarget := map[string]string{}
	for _, q := range target {
		onTarget[q.Name()] = fmt.Sprint(q.Value)
	}
	for _, q := range without(source, nil) {
		switch actual := onTarget[q.Name()]; {
		case actual == fmt.Sprint(q.Value):
			s.access.entries[quotaEntry(q)] = actual
		case !strings.HasSuffix(q.Key, "_byte_rate"):
			s.findings.Add(migration.Note, "Only quotas of bytes are copied.", q.String())
		case actual == s.journal.Get(quotaEntry(q)):
			s.access.missingQuotas = append(s.access.missingQuotas, q)
		default:
			s.findings.Add(migration.Note, "Quotas were set or deleted on Geminga, and stay so.", q.Name())
		}
	}
}

// copyAccess stores all denials before anything is allowed.
func (j *Job) copyAccess(ctx context.Context, s *survey) (err error) {
	for _, permission := range []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeDeny, kmsg.ACLPermissionTypeAllow} {
		if err == nil {
			err = j.geminga.CreateACLs(ctx,
				slices.DeleteFunc(slices.Clone(s.access.missingACLs), func(a kafkaclient.ACL) bool { return a.Permission != permission }))
		}
	}
	for _, q := range s.access.missingQuotas {
		if err == nil {
			err = j.geminga.SetQuota(ctx, q)
		}
	}
	if retryable(err) {
		return err
	}
	acls, quotas := s.access.missingACLs, s.access.missingQuotas
	s.access.missingACLs, s.access.missingQuotas = nil, nil
	if err != nil {
		s.findings.Add(migration.Blocker, "Geminga refuses an ACL or a quota. --skip acls or --skip quotas goes on.", err.Error())
		for _, t := range s.topics { // no new topic is copied without its protection
			t.blocked = t.blocked || !t.begun()
		}
		return nil
	}
	for _, a := range acls {
		s.access.entries[aclEntry(a)] = aclCopied
	}
	for _, q := range quotas {
		s.access.entries[quotaEntry(q)] = fmt.Sprint(q.Value)
	}
	return s.journal.Set(ctx, s.access.entries)
}
