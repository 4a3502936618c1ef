package kafka

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"geminga/integration/internal/testkit"
)

func (s *side) grant(acls ...*kadm.ACLBuilder) {
	for _, b := range acls {
		for _, result := range testkit.Must[kadm.CreateACLsResults](s.t)(s.CreateACLs(s.ctx(), b)) {
			testkit.AllSucceed(s.t, result.Err)
		}
	}
}

// setRules gives a cluster ACLs and quotas of each kind.
func (s *side) setRules() {
	s.grant(
		kadm.NewACLs().Allow("User:shop").Topics("pay").Groups("shop-").TransactionalIDs("shop-").
			ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll),
		kadm.NewACLs().Deny("User:*").DenyHosts("192.0.2.7").Topics("prices").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	results, err := s.AlterClientQuotas(s.ctx(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("shop")}, {Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}, {Key: "consumer_byte_rate", Value: 2e6}},
	}})
	testkit.AllSucceed(s.t, err)
	testkit.AllSucceed(s.t, results[0].Err)
}

func (s *side) rules() string {
	var lines []string
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts()
	for _, result := range testkit.Must[kadm.DescribeACLsResults](s.t)(s.DescribeACLs(s.ctx(), all)) {
		testkit.AllSucceed(s.t, result.Err)
		for _, acl := range result.Described {
			lines = append(lines, fmt.Sprint(acl))
		}
	}
	quotas, _ := s.DescribeClientQuotas(s.ctx(), false, nil) // Kafka before 2.6 lacks the request
	for _, q := range quotas {
		for _, part := range q.Entity {
			for _, value := range q.Values {
				lines = append(lines, fmt.Sprint(part, value))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (s *side) hasRules(want string) {
	s.t.Helper()
	if got := s.rules(); got != want || !strings.Contains(got, "User:shop") || !strings.Contains(got, "byte_rate") {
		s.t.Errorf("the rules are\n%s\nwant\n%s", got, want)
	}
}
