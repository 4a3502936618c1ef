package brokerconf

import (
	"reflect"
	"testing"

	"geminga/cmd/internal/settings"
)

// Files that were written for Pulsar turn these off with -1 as well as with 0.
func TestNegativeIsOff(t *testing.T) {
	for _, name := range []string{
		"ttlDurationDefaultInSeconds", "messageExpiryCheckIntervalInMinutes", "subscriptionExpirationTimeMinutes",
		"subscriptionExpiryCheckIntervalInMinutes", "maxTopicsPerNamespace", "delayedDeliveryMaxDelayInMillis",
		"brokerServiceCompactionThresholdInBytes", "brokerServiceCompactionMonitorIntervalInSeconds",
	} {
		with := func(value string) []any {
			var c Config
			if _, err := c.register().Load(settings.Sources{Sets: []string{name + "=" + value}}); err != nil {
				t.Error(err)
			}
			o := c.BrokerOptions()
			return []any{o.Policies, o.Topic, o.Compaction}
		}
		if !reflect.DeepEqual(with("-1"), with("0")) {
			t.Errorf("%s: -1 differs from 0", name)
		}
		with("2147483647")
	}
}
