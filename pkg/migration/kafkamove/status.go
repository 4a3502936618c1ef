package kafkamove

import (
	"cmp"
	"context"
	"slices"
	"time"

	"geminga/pkg/migration"
	"geminga/pkg/sys/jobs"
)

// Status is the result of Plan and Status. Records are counted by their offsets, so markers and gaps count too.
type Status struct {
	Cluster  string             `json:"cluster"` // Kafka's id
	Topics   []TopicStatus      `json:"topics"`
	Groups   []GroupStatus      `json:"groups"`
	ACLs     int                `json:"acls"`
	Quotas   int                `json:"quotas"`
	Schemas  int                `json:"schemas"`
	Findings migration.Findings `json:"findings"`

	// Arrived says that Geminga has what Kafka had a moment ago.
	Arrived         bool `json:"arrived"`
	SwitchConsumers bool `json:"switchConsumers"`
	SwitchProducers bool `json:"switchProducers"`
	Finish          bool `json:"finish"`

	backlogs []delay // of the topics that have not reached the goal
}

// TopicStatus describes one.
type TopicStatus struct {
	Name       string `json:"name"`
	State      string `json:"state"` // new, copying, switched, cancelled or blocked
	Partitions int    `json:"partitions"`
	Configs    int    `json:"configs"`
	Offsets    int64  `json:"offsets"`
	ToCopy     int64  `json:"toCopy"`
}

// GroupStatus describes one.
type GroupStatus struct {
	Name      string `json:"name"`
	OnKafka   bool   `json:"onKafka"` // it has members there
	OnGeminga bool   `json:"onGeminga"`
	Again     int64  `json:"again"` // what it would get a second time if it switched now
}

// status measures a survey against an earlier one, because a copy is always a little behind producers that run.
func (j *Job) status(s, goal *survey) Status {
	st := Status{Cluster: s.cluster, ACLs: s.access.acls, Quotas: s.access.quotas, Findings: slices.Clone(s.findings)}
	for _, t := range s.topics {
		st.addTopic(t, goal)
	}
	onKafka := 0
	for _, id := range s.groupIDs() {
		st.Groups = append(st.Groups, s.groupStatus(id, goal, &st.Findings))
		if s.groups[id].Active {
			onKafka++
		}
	}
	if len(s.access.missingACLs)+len(s.access.missingQuotas) > 0 {
		st.Findings.Add(migration.Waiting, "ACLs or quotas have not arrived yet.")
	}
	if s.schemas != nil {
		st.Schemas = s.schemas.Versions
		if len(s.schemas.Missing) > 0 && !j.opts.AcceptGaps {
			st.Findings.Add(migration.Waiting, "Schemas have not arrived yet.", s.schemas.Missing...)
		}
	}
	st.Arrived = len(st.Findings.Of(migration.Waiting)) == 0
	st.SwitchConsumers = st.Arrived && j.obstacle(st.Findings) == nil
	st.SwitchProducers = st.SwitchConsumers && onKafka == 0
	st.Finish = st.SwitchProducers && s.allSwitched()
	return st
}

func (st *Status) addTopic(t *topic, goal *survey) {
	row := TopicStatus{Name: t.name, State: "copying", Partitions: len(t.partitions), Configs: len(t.configs)}
	var flow migration.Flow[logOffset]
	for _, p := range t.partitions {
		row.Offsets += p.end - p.start
		row.ToCopy += max(0, p.end-p.reached())
		if then := goal.partition(p.Partition); then != nil {
			p.reportDeletions(then, &st.Findings)
			flow.Sent += logOffset(min(p.copied, then.stable))
			flow.Last += logOffset(then.stable)
			flow.Backlog += max(0, then.stable-p.copied)
			if p.stable == then.stable && p.stable < then.end {
				st.Findings.Add(migration.Note, "Nothing behind an open transaction is copied until it ends.", t.name)
			}
		}
	}
	switch {
	case t.blocked:
		row.State = "blocked"
	case t.mark.Switched:
		row.State, row.ToCopy = "switched", max(0, t.ends()-t.mark.Ends)
	case !t.mark.Copying():
		row.State = cmp.Or(string(t.mark.Closed), "new")
		fallthrough
	case flow.Backlog > 0 || t.targetPartitions < len(t.partitions):
		st.backlogs = append(st.backlogs, delay{Subject: t.name, Reason: recordsBehind, Flow: &flow})
		st.Findings.Add(migration.Waiting, recordsBehind, t.name)
	}
	st.Topics = append(st.Topics, row)
}

// ConsumersOnKafka returns the groups that have members there.
func (st *Status) ConsumersOnKafka() (names []string) {
	for _, g := range st.Groups {
		if g.OnKafka {
			names = append(names, g.Name)
		}
	}
	return names
}

// Plan says what would be copied, and what cannot be.
func (j *Job) Plan(ctx context.Context) (Status, error) {
	j.withClosed, j.withConfigs = true, true
	s, err := j.survey(ctx)
	if err != nil {
		return Status{}, err
	}
	if err := j.opts.retry(ctx, func() error { return s.trySchemas(ctx) }); err != nil {
		return Status{}, err
	}
	st := j.status(s, s)
	st.Findings = s.findings
	return st, nil
}

// statusPolls is how often Status polls before it says that something has not arrived. A copy carries offsets once in a Pause.
const statusPolls = 3

// Status says how far the move is.
func (j *Job) Status(ctx context.Context) (Status, error) {
	s, goal, err := j.poll(ctx)
	if err != nil {
		return Status{}, err
	}
	return j.status(s, goal), nil
}

func (j *Job) poll(ctx context.Context) (s, goal *survey, err error) {
	goal, err = j.surveyMove(ctx)
	s = goal
	for i := 1; i < statusPolls && err == nil && !j.status(s, goal).Arrived; i++ {
		jobs.Receive(ctx, time.After(j.opts.Pause))
		s, err = j.surveyMove(ctx)
	}
	return s, goal, err
}

// Await is Status that waits until a step is safe.
func (j *Job) Await(ctx context.Context, safe func(Status) bool) (Status, error) {
	for stalls := j.newStallDetector(); ; {
		began := time.Now()
		st, err := j.Status(ctx)
		if err != nil || safe(st) {
			return st, err
		}
		if err := j.obstacle(st.Findings); err != nil {
			return st, err
		}
		st.addConsumers()
		if err := stalls.Observe(began, time.Now(), st.delays()); err != nil {
			return st, err
		}
		jobs.Receive(ctx, time.After(j.opts.Pause))
	}
}

func (st *Status) addConsumers() {
	if names := st.ConsumersOnKafka(); len(names) > 0 {
		st.Findings.Add(migration.Waiting, groupsOnKafka, names...)
	}
}
