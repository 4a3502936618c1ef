package overview

import (
	"slices"
	"testing"
)

func TestSettingConflicts(t *testing.T) {
	broker := func(name, namespace, superusers string) Broker {
		return Broker{Name: name, Pulse: Pulse{Settings: sharedSettings(map[string]string{
			"kafkaNamespace": namespace, "superUserRoles": superusers, "webServicePort": name,
		})}}
	}
	brokers := []Broker{broker("a", "x", "ann,bob"), broker("b", "y", "bob, ann"), broker("c", "x", "ann,bob"), {Name: "older"}}
	want := []string{`the brokers must agree on kafkaNamespace, which is "x" on a, c; "y" on b`}
	if got := settingConflicts(brokers); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
