package policy

import "testing"

func TestWhoseRetentionIsInForce(t *testing.T) {
	week, hour, month := Retention{DefaultKafkaMinutes, -1}, Retention{60, -1}, Retention{43200, -1}
	forEver, nothing, small := Retention{-1, -1}, Retention{0, 0}, Retention{-1, 10}
	for name, c := range map[string]struct {
		source               RetentionSource
		configs              map[string]string
		own, operators, want Retention
	}{
		"the operator keeps for ever":   {RetentionOfCreation, nil, week, forEver, forEver},
		"the operator keeps less":       {RetentionOfCreation, nil, week, hour, hour},
		"the operator limits the size":  {RetentionOfCreation, nil, week, small, small},
		"the operator has set nothing":  {RetentionOfCreation, nil, week, nothing, week},
		"the client has set a time":     {RetentionOfCreation, map[string]string{ConfigRetentionMs: "3600000"}, hour, forEver, hour},
		"the client has set seven days": {RetentionOfCreation, map[string]string{ConfigRetentionMs: "604800000"}, week, month, week},
		"the client has set a size": {
			RetentionOfCreation, map[string]string{ConfigRetentionBytes: "1"}, Retention{DefaultKafkaMinutes, 1},
			month, Retention{43200, 1},
		},
		"the topic is only compacted":    {RetentionOfCreation, map[string]string{ConfigCleanupPolicy: "compact"}, week, hour, week},
		"an administrator has set it":    {RetentionOfPulsar, nil, week, forEver, week},
		"an older topic is kept longer":  {RetentionOfUnknown, nil, week, month, month},
		"an older topic is not cut":      {RetentionOfUnknown, nil, week, hour, week},
		"an older topic keeps its bytes": {RetentionOfUnknown, nil, week, small, week},
	} {
		p := Policies{Retention: &c.own, Kafka: &KafkaTopic{RetentionSource: c.source, Configs: c.configs}}
		if got := *p.WithOperatorsRetention(func() *Retention { return &c.operators }).Retention; got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
