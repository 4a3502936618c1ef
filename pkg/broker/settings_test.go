package broker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/access"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

// fewSettings is a Settings with three numbers of which two can be changed; base is what the broker itself has.
type fewSettings struct{ base map[string]string }

func (fewSettings) Dynamic() []string { return []string{"high", "rate"} }

func (f fewSettings) With(stored map[string]string) (o broker.Options, values map[string]string, err error) {
	values = map[string]string{"fixed": "1", "rate": "0", "high": "1000"}
	maps.Copy(values, f.base)
	for name, value := range stored {
		if !slices.Contains(f.Dynamic(), name) {
			return o, nil, fmt.Errorf("%s is not dynamic", name)
		}
		values[name] = value
	}
	numbers := map[string]int64{}
	for name, value := range values {
		numbers[name], err = strconv.ParseInt(value, 10, 64)
		if err != nil {
			return o, nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	o.Admission.TopicRate.Messages = numbers["rate"]
	o.Admission.HighWater, o.Admission.LowWater = int(numbers["high"]), 500
	return o, values, nil
}

func withSettings(base map[string]string) func(*brokertest.Options) {
	return func(o *brokertest.Options) {
		o.Settings = fewSettings{base}
		own, _, _ := o.Settings.With(nil)
		o.Admission = own.Admission
	}
}

func rateOfTopics(s *brokertest.Broker) int64 {
	return s.Topics.OptionsAsPolicies().PublishRate[s.Options.ClusterName].Messages
}

// Both brokers apply what is stored, and what is stored before a broker starts; removed, each goes back to its own.
func TestStoredSettings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		one := brokertest.StartOn(t, cluster, withSettings(map[string]string{"rate": "7"}))
		ctx, d := context.Background(), one.Services()
		if err := d.DynamicConfig.StoreSetting(ctx, "rate", "500"); err != nil {
			t.Fatal(err)
		}
		two := brokertest.StartOn(t, cluster, withSettings(nil), func(o *brokertest.Options) { o.ID = "broker-2" })
		for _, s := range []*brokertest.Broker{one, two} {
			brokertest.Eventually(t, "the rate to be 500", func() bool { return rateOfTopics(s) == 500 })
			values, err := s.Services().DynamicConfig.RuntimeSettings()
			if err != nil || values["rate"] != "500" || values["fixed"] != "1" {
				t.Errorf("%v, %v", values, err)
			}
			stored, err := s.Services().DynamicConfig.StoredSettings(ctx)
			if err != nil || !maps.Equal(stored, map[string]string{"rate": "500"}) {
				t.Errorf("%v, %v", stored, err)
			}
		}
		if err := two.Services().DynamicConfig.RemoveSetting(ctx, "rate"); err != nil {
			t.Fatal(err)
		}
		brokertest.Eventually(t, "the brokers to have their own rates", func() bool {
			return rateOfTopics(one) == 7 && rateOfTopics(two) == 0
		})
		if err := two.Services().DynamicConfig.RemoveSetting(ctx, "rate"); err != nil {
			t.Errorf("nothing is stored: %v", err)
		}
	})
}

func TestStoredSettingsAreRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, withSettings(nil))
		ctx, d := context.Background(), s.Services()
		for _, c := range []struct {
			name, value string
			want        error
		}{
			{"fixed", "2", broker.ErrNotDynamic},
			{"typo", "2", broker.ErrNotDynamic},
			{"rate", "many", broker.ErrBadSetting},
			{"rate", "-1", broker.ErrBadSetting},  // says Admission
			{"high", "400", broker.ErrBadSetting}, // does not go with the low water mark
		} {
			if err := d.DynamicConfig.StoreSetting(ctx, c.name, c.value); !errors.Is(err, c.want) {
				t.Errorf("%s=%s: %v, want %v", c.name, c.value, err, c.want)
			}
		}
		if err := d.DynamicConfig.RemoveSetting(ctx, "fixed"); !errors.Is(err, broker.ErrNotDynamic) {
			t.Errorf("remove: %v", err)
		}
		if stored, err := d.DynamicConfig.StoredSettings(ctx); err != nil || len(stored) != 0 {
			t.Errorf("%v, %v", stored, err)
		}
		plain, _ := brokertest.Start(t)
		if _, err := plain.Services().DynamicConfig.DynamicSettings(); err == nil {
			t.Error("a broker without settings has some")
		}
	})
}

// What another version has stored and this one does not take stands in nobody's way.
func TestForeignStoredSettings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		client := cluster.Client()
		put := func(name, value string) {
			t.Helper()
			done := make(chan error, 1)
			txn := metadata.Txn{}.Then(metadata.Put(metadata.SettingKey(name), []byte(value)))
			client.Commit(txn, func(out metadata.Outcome, err error) { done <- errors.Join(err, out.Err) })
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		put("of/the future", `{"value":"1"}`)
		put("high", `{"value":"100"}`)
		put("a", `broken`)
		put("rate", `{"value":"500"}`)
		s := brokertest.StartOn(t, cluster, withSettings(nil))
		brokertest.Eventually(t, "the rate to be 500", func() bool { return rateOfTopics(s) == 500 })
		d, ctx := s.Services(), context.Background()
		if err := d.DynamicConfig.StoreSetting(ctx, "rate", "501"); err != nil {
			t.Errorf("a good value is refused because of others: %v", err)
		}
		brokertest.Eventually(t, "the rate to be 501", func() bool { return rateOfTopics(s) == 501 })
		if err := d.DynamicConfig.StoreSetting(ctx, "high", "2000"); err != nil {
			t.Errorf("the bad value is not replaced: %v", err)
		}
	})
}

// The values in force are a snapshot for whoever asks.
func TestRuntimeSettingsWhileTheyChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, withSettings(nil))
		ctx, d := context.Background(), s.Services()
		for i := range 20 {
			if err := d.DynamicConfig.StoreSetting(ctx, "rate", strconv.Itoa(i+1)); err != nil {
				t.Fatal(err)
			}
			values, err := d.DynamicConfig.RuntimeSettings()
			if err != nil || len(values) != 3 {
				t.Fatalf("%v, %v", values, err)
			}
		}
		brokertest.Eventually(t, "the last to be in force", func() bool { return rateOfTopics(s) == 20 })
	})
}

func TestAnOpenTopicFollowsTheDefaultRetention(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Ledger.MaxEntriesPerLedger, o.Ledger.RetentionTime, o.Ledger.RetentionBytes = 1, time.Hour, -1
		o.KeepAliveInterval = 24 * time.Hour
	}, func(g *brokertest.Stage) {
		storedAfter := func(retention, wait time.Duration) int64 {
			g.Broker.Change(func(o *broker.Options) { o.Ledger.RetentionTime = retention })
			brokertest.Elapse(wait)
			stats, err := g.Broker.TopicStats(g.T.Context(), brokertest.Name(1))
			brokertest.Steps(g.T, err, nil)
			return stats.StorageSize
		}
		g.Publish(1, 0, "x")
		if stored := storedAfter(-1, 90*time.Minute); stored == 0 {
			g.T.Error("the message is gone although the retention was raised")
		}
		if stored := storedAfter(time.Minute, 10*time.Minute); stored != 0 {
			g.T.Errorf("%d bytes are left after the retention was lowered", stored)
		}
	})
}

type retentionSetting struct{}

func (retentionSetting) Dynamic() []string { return []string{"defaultRetentionSizeInMB", "logLevel"} }

func (retentionSetting) With(map[string]string) (broker.Options, map[string]string, error) {
	return broker.Options{}, nil, nil
}

func TestNoRetentionIsStoredBesideAnOlderBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.Settings, o.WithoutStoredRetention = retentionSetting{}, func() []string { return []string{"old"} }
		})
		brokertest.Steps(t, b.Settings.StoreSetting(t.Context(), "defaultRetentionSizeInMB", "-1"), access.ErrOlderBroker)
	})
}

func TestAStoredRetentionLocksOlderBuildsOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Settings = retentionSetting{} })
		formatAfter := func(name string) int {
			brokertest.Steps(t, b.Settings.StoreSetting(t.Context(), name, "1"), nil)
			cluster, err := b.Metadata.Get(t.Context(), metadata.ClusterKey)
			brokertest.Steps(t, err, nil)
			return metadata.FormatOf(cluster)
		}
		if other, retention := formatAfter("logLevel"), formatAfter("defaultRetentionSizeInMB"); other != 1 || retention != 3 {
			t.Errorf("the format is %d after another setting, and %d after a retention; want 1 and 3", other, retention)
		}
	})
}
