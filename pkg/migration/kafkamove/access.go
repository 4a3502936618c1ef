package kafkamove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
	"geminga/pkg/security/acl"
)

// access is about Kafka's ACLs and quotas.
type access struct {
	acls, quotas  int
	missingACLs   []kafkaclient.ACL
	missingQuotas []kafkaclient.Quota
}

// readAccess does nothing once all topics are switched, since Geminga's own rules count from then on.
func (j *Job) readAccess(ctx context.Context, s *survey) error {
	if len(s.topics) > 0 && s.allSwitched() {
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

func (j *Job) readACLs(ctx context.Context, s *survey) error {
	source, err := j.kafka.ACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	if len(source) == 0 {
		return err
	}
	target, err := j.geminga.ACLs(ctx)
	if err != nil {
		return err
	}
	s.compareACLs(source, target)
	return nil
}

// compareACLs copies nothing if Geminga cannot take a denial, since the rest would let in whom that keeps out.
func (s *survey) compareACLs(source, target []kafkaclient.ACL) {
	s.access.acls = len(source)
	s.findings.Add(migration.Note, "Put Kafka's super.users into superUserRoles. Clients that rely on "+
		"allow.everyone.if.no.acl.found or ssl.principal.mapping.rules need ACLs of their own.")
	lacksDenial := false
	for _, a := range without(source, target) {
		switch err := bindingOf(a).Validate(); {
		case err == nil:
			s.access.missingACLs = append(s.access.missingACLs, a)
		case a.Resource == kmsg.ACLResourceTypeDelegationToken || a.Resource == kmsg.ACLResourceTypeUser:
			s.findings.Add(migration.Note, "Geminga has no delegation tokens, so their ACLs are not copied.", a.String())
		case a.Permission == kmsg.ACLPermissionTypeAllow:
			s.findings.Add(migration.Note, "Geminga cannot take an ACL, so it is not copied.", fmt.Sprintf("%v: %v", a, err))
		default:
			lacksDenial = true
			s.findings.Add(migration.Blocker, "Geminga cannot take a denial. Change it on Kafka, or add --skip acls.",
				fmt.Sprintf("%v: %v", a, err))
		}
	}
	if lacksDenial {
		s.access.missingACLs = nil
	}
	for _, a := range without(target, source) {
		s.findings.Add(migration.Note, "Geminga has ACLs that Kafka does not. Delete those that were revoked there.", a.String())
	}
}

func bindingOf(a kafkaclient.ACL) acl.Binding {
	return acl.Binding{
		Pattern:   acl.Pattern{ResourceType: acl.ResourceType(a.Resource), PatternType: acl.PatternType(a.Pattern), Name: a.Name},
		Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.Permission),
	}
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
	s.access.quotas = len(source)
	for _, q := range without(source, target) {
		if strings.HasSuffix(q.Key, "_byte_rate") {
			s.access.missingQuotas = append(s.access.missingQuotas, q)
		} else {
			s.findings.Add(migration.Note, "Only quotas of bytes are copied.", q.String())
		}
	}
	return err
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
	if err != nil {
		s.findings.Add(migration.Blocker, "Geminga refuses an ACL or a quota. --skip acls or --skip quotas goes on.", err.Error())
		for _, t := range s.topics { // no new topic is copied without its protection
			t.blocked = t.blocked || !t.begun()
		}
	}
	s.access.missingACLs, s.access.missingQuotas = nil, nil
	return nil
}
