package pulsar_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// startGuarded opens a broker on which the roles root, admin, producer and consumer may do that in public/default.
func startGuarded(t *testing.T, change ...func(*brokertest.Options)) *brokertest.Broker {
	a, err := auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}, AnonymousRole: "nobody"})
	s, _ := brokertest.Start(t, append(change, func(o *brokertest.Options) {
		o.Authenticator, o.Authorization = a, authz.Rules{Enabled: true, Superusers: []string{"root"}}
	})...)
	if err := cmp.Or(err, s.Services().Tenants.UpdateTenant(t.Context(), "public", []byte(`{"adminRoles":["admin"]}`))); err != nil {
		t.Fatal(err)
	}
	editGrants(t, s, func(p *policy.Policies) {
		p.Permissions.Roles = policy.Map[[]string]{"producer": {"produce"}, "consumer": {"consume"}}
	})
	return s
}

func editGrants(t *testing.T, s *brokertest.Broker, edit func(*policy.Policies)) {
	err := s.Services().Policies.EditNamespacePolicies(t.Context(), naming.NamespaceName{
		Tenant: "public", Namespace: "default",
	}, edit)
	if err != nil {
		t.Fatal(err)
	}
}

func connectRole(t *testing.T, s *brokertest.Broker, role string) *brokertest.Peer {
	p, cmd := brokertest.Dial(t, s), &pulsarpb.CommandConnect{
		ClientVersion: new("test"), ProtocolVersion: proto.Int32(protocol.Version),
	}
	if role != "nobody" {
		cmd.AuthMethodName, cmd.AuthData = new(auth.MethodToken), []byte(role)
	}
	p.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: cmd})
	p.Expect(pulsarpb.BaseCommand_CONNECTED)
	return p
}

// fillRequired sets the required fields of m, with the given texts.
func fillRequired(m protoreflect.Message, texts map[protoreflect.Name]string) {
	for i := range m.Descriptor().Fields().Len() {
		switch f := m.Descriptor().Fields().Get(i); {
		case f.Cardinality() != protoreflect.Required:
		case f.Kind() == protoreflect.MessageKind:
			fillRequired(m.Mutable(f).Message(), texts)
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString(texts[f.Name()]))
		default:
			m.Set(f, f.Default())
		}
	}
}

// The answers are those of Pulsar 4.2.4, except that it lets every role read and add schemas.
func TestEveryCommandAsEveryRole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const either = "consumer producer admin root"
		allowed := map[string]string{
			"LOOKUP": either, "PARTITIONED_METADATA": either, "GET_TOPICS_OF_NAMESPACE": either, "WATCH_TOPIC_LIST": either,
			"GET_SCHEMA": either,
			"PRODUCER":   "producer admin root", "GET_OR_CREATE_SCHEMA": "producer admin root", "SUBSCRIBE": "consumer admin root",
			"SCALABLE_TOPIC_LOOKUP": either, "WATCH_SCALABLE_TOPICS": either, "SCALABLE_TOPIC_SUBSCRIBE": "consumer admin root",
		}
		s := startGuarded(t)
		owner := connectRole(t, s, "root") // has the ids that the others name
		owner.Producer(brokertest.Name(1), 0, "")
		owner.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "own"})
		for number, need := range pulsar.Needs() {
			if need == "" {
				continue
			}
			kind := pulsarpb.BaseCommand_Type(number)
			var served []string
			for _, role := range []string{"nobody", "stranger", "consumer", "producer", "admin", "root"} {
				p, cmd := connectRole(t, s, role), &pulsarpb.BaseCommand{Type: &kind}
				m := cmd.ProtoReflect()
				fillRequired(m.Mutable(m.Descriptor().Fields().ByNumber(protoreflect.FieldNumber(number))).Message(),
					map[protoreflect.Name]string{"topic": brokertest.Name(1), "namespace": "public/default", "subscription": role})
				p.Send(cmd)
				if !strings.Contains(cmd.String(), "public/default") {
					continue
				}
				if answer, _, err := p.Frame(); err != nil {
					t.Fatalf("%v as %s: %v", kind, role, err)
				} else if !strings.Contains(answer.String(), "AuthorizationError") {
					served = append(served, role)
				}
			}
			if got := strings.Join(served, " "); got != allowed[kind.String()] {
				t.Errorf("%v is served to %q", kind, got)
			}
		}
		owner.Publish(0, 1, "untouched")
		owner.Flow(0, 1)
		if _, body := owner.Receive(); body != "untouched" {
			t.Errorf("received %q", body)
		}
	})
}

func wantDenied(p *brokertest.Peer, cmd *pulsarpb.BaseCommand) {
	p.T.Helper()
	if e := p.Fails(cmd); e.GetError() != pulsarpb.ServerError_AuthorizationError {
		p.T.Errorf("%v: %v", cmd, e)
	}
}

func TestProducerNeedsConsumeForAnInitialSubscription(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cmd := brokertest.ProducerCommand(brokertest.Name(1), 1, 1, "")
		cmd.Producer.InitialSubscriptionName = new("s")
		wantDenied(connectRole(t, startGuarded(t), "producer"), cmd)
	})
}

func TestTwoCommandsInOneFrame(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startGuarded(t)
		const foreign = "persistent://other/n/t"
		connectRole(t, s, "root").Lookup(foreign)
		forbidden, _ := proto.Marshal(brokertest.ProducerCommand(foreign, 1, 1, ""))
		allowed, _ := proto.Marshal(brokertest.LookupCommand(brokertest.Name(1), new(uint64(1))))
		for _, both := range []string{string(forbidden) + string(allowed), string(allowed) + string(forbidden)} {
			p := connectRole(t, s, "producer")
			p.Write(append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(4+len(both))), uint32(len(both))),
				both...))
			if answer, _, _ := p.Frame(); answer.GetProducerSuccess() != nil {
				t.Errorf("answered %v", answer)
			}
		}
	})
}

func TestRevokingClosesWhatIsOpen(t *testing.T) {
	for role, revoke := range map[string]func(*testing.T, *brokertest.Broker){
		"producer": func(t *testing.T, s *brokertest.Broker) {
			editGrants(t, s, func(p *policy.Policies) { p.Permissions.Roles = nil })
		},
		"consumer": func(t *testing.T, s *brokertest.Broker) {
			editGrants(t, s, func(p *policy.Policies) { p.SubscriptionAuthMode = "Prefix" })
		},
		"admin": func(t *testing.T, s *brokertest.Broker) {
			_ = s.Services().Tenants.UpdateTenant(t.Context(), "public", nil)
		},
	} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				s := startGuarded(t)
				p, root := connectRole(t, s, role), connectRole(t, s, "root")
				root.Producer(brokertest.Name(1), 1, "")
				open, opened, closed := brokertest.ProducerCommand(brokertest.Name(1), 1, 1, ""), pulsarpb.BaseCommand_PRODUCER_SUCCESS,
					pulsarpb.BaseCommand_CLOSE_PRODUCER
				if role == "consumer" {
					open, opened, closed = brokertest.Subscribing{
						Topic: brokertest.Name(1), Name: "s",
					}.Command(p.Id()), pulsarpb.BaseCommand_SUCCESS, pulsarpb.BaseCommand_CLOSE_CONSUMER
				}
				p.Send(open)
				p.Expect(opened)
				revoke(t, s)
				p.Expect(closed)
				if role != "consumer" {
					p.Write(brokertest.SendFrame(t, 1, 1, "too late"))
				}
				wantDenied(p, open)
				if id := root.Publish(1, 1, "first"); id.GetEntryId() != 0 {
					t.Errorf("stored at %v", id)
				}
			})
		})
	}
}

func TestGrantThatTheWatchHasNotBrought(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startGuarded(t, func(o *brokertest.Options) {
			o.Watch = func(_ context.Context, _ string, items func([]metadata.Item, bool)) { items(nil, true) }
		})
		p := connectRole(t, s, "producer")
		if r := p.Lookup(brokertest.Name(1)); r.Error != nil {
			t.Fatal(r)
		}
		frames, _ := protocol.AppendCommand(nil, brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s"}.Command(p.Id()))
		p.Write(protocol.AppendPing(frames))
		p.Expect(pulsarpb.BaseCommand_ERROR) // the PING has waited
		p.Expect(pulsarpb.BaseCommand_PONG)
	})
}

func addACLs(t *testing.T, s *brokertest.Broker, lines ...string) {
	if err := s.Catalog.Access.CreateACLs(t.Context(), authtest.ACLs(t, lines...)); err != nil {
		t.Fatal(err)
	}
}

func TestACLsApplyToPulsarsClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startGuarded(t)
		addACLs(t, s, "allow app read topic *", "allow app write topic *", "allow app read group mine", "deny consumer read group mine",
			"deny producer create topic *")
		topic, missing := brokertest.Name(1), brokertest.Name(2)
		connectRole(t, s, "root").Producer(topic, 1, "")
		p := connectRole(t, s, "app")
		p.Producer(topic, 1, "")
		p.Subscribe(brokertest.Subscribing{Topic: topic, Name: "mine", Id: 1})
		p.Subscribe(brokertest.Subscribing{Topic: topic, Name: "any reader", Id: 2, Transient: true})
		wantDenied(p, brokertest.Subscribing{Topic: topic, Name: "theirs", Id: 3}.Command(p.Id()))
		wantDenied(p, brokertest.Subscribing{Topic: missing, Name: "mine", Id: 4}.Command(p.Id()))
		wantDenied(connectRole(t, s, "producer"), brokertest.ProducerCommand(missing, 1, 1, ""))
		wantDenied(connectRole(t, s, "consumer"), brokertest.Subscribing{Topic: topic, Name: "mine"}.Command(p.Id()))

		addACLs(t, s, "deny app write topic * 127.0.0.1", "deny app read topic * 192.0.2.1")
		p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		wantDenied(p, brokertest.ProducerCommand(topic, 1, 1, ""))
	})
}
