package sharing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/kafka/groupconfig"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/sharestate"
)

// Result answers a ShareFetch or a ShareAcknowledge.
type Result struct {
	Code       int16
	Message    *string
	LockMillis int32
	Partitions []*Answer // those of a topic are together
	Bytes      int
}

// Answer is the part of one partition. Its batches belong to the receiver.
type Answer struct {
	Key
	sharepartition.Taken
	Code, AckCode       int16
	Message, AckMessage *string

	named, fetches bool
	acks           []sharestate.Ack
	source         Source
	admitted
	err, ackErr error
	waiter      sharepartition.Waiter
}

// request is what ShareFetch and ShareAcknowledge have in common.
type request struct {
	*Service
	Result
	client    Client
	session   *session
	settings  groupconfig.Settings
	onlyOwn   bool         // see authz.Decision
	confirmed func() error // confirms the board, once
	byKey     map[Key]*Answer
	stored    chan storedAck
	unstored  int
	grants    int64 // Authorizer.GrantChanges when its partitions were opened
}

type storedAck struct {
	of  *Answer
	err error
}

func (s *Service) newRequest(ctx context.Context, c Client) *request {
	return &request{
		Service: s, client: c, byKey: map[Key]*Answer{}, confirmed: jobs.OnceValue(func() error { return s.confirmBoard(ctx) }),
	}
}

func (r *request) answerOf(key Key) *Answer {
	a := r.byKey[key]
	if a == nil {
		a = &Answer{Key: key}
		r.byKey[key], r.Partitions = a, append(r.Partitions, a)
	}
	return a
}

func (r *request) refuse(code int16, why error) *Result {
	return &Result{Code: code, Message: textOf(why)}
}

// begin checks the permission on the group, and finds or opens the session. It returns nil unless the request is refused.
func (r *request) begin(ctx context.Context, groupID, memberID *string, epoch int32, mayOpen bool) *Result {
	who, authorizer := r.client.Caller().Identity, r.Core.Catalog.Authorizer
	key := sessionKey{who.Client(), orEmpty(groupID), orEmpty(memberID)}
	if serving.CheckShareGroupID(key.group) != nil || key.member == "" || len(key.member) > maxMemberID {
		return r.refuse(codeInvalidRequest, errors.New("the id of the group or of the member is missing or not valid"))
	}
	need := authz.Request{Need: authz.UseGroup, Name: key.group}
	d := authorizer.DecideByWatch(who, need)
	if d.Err != nil {
		d = authorizer.Decide(ctx, who, need)
	}
	if errors.Is(d.Err, authz.ErrDenied) {
		return r.refuse(r.client.GroupCode(0, d.Err), d.Err)
	}
	err := d.Err
	opens := mayOpen && epoch == openEpoch
	if err == nil && opens {
		within, cancel := context.WithTimeout(ctx, patience)
		r.settings, err = r.Configs.Fresh(within, key.group)
		cancel()
	} else if err == nil {
		r.settings, err = r.Configs.Recent(ctx, key.group)
	}
	if err != nil { // clients open another session after this code
		return r.refuse(codeNoSession, err)
	}
	r.onlyOwn, r.LockMillis = d.OnlyOwn, int32(r.settings.Lock.Milliseconds())
	if opens {
		r.session, r.Code = r.sessions.open(ctx, r.Core.Lifecycle.Context, key)
	} else {
		r.session, r.Code = r.sessions.next(key, epoch)
	}
	if r.Code != 0 {
		return r.refuse(r.Code, nil)
	}
	return nil
}

func (r *request) grantChanges() int64 {
	changes, _ := r.Core.Catalog.Authorizer.GrantChanges()
	return changes
}

// open gives each partition its source and its share, or an error.
func (r *request) open(ctx context.Context) {
	keys := make([]Key, len(r.Partitions))
	for i, a := range r.Partitions {
		keys[i] = a.Key
	}
	r.grants = r.grantChanges()
	sources, errs := r.client.Open(ctx, keys)
	var missing []*Answer
	for i, a := range r.Partitions {
		a.source, a.err = sources[i], errs[i]
		switch {
		case a.err != nil:
		case a.partition != nil && a.loaded == a.source.Loaded() && a.grants == r.grants && !a.partition.Closed():
		case a.fetches || a.partition != nil && !a.partition.Closed():
			missing = append(missing, a)
		default:
			a.partition = nil
		}
	}
	if len(missing) == 0 {
		return
	}
	jobs.All(len(missing), func(i int) { missing[i].err = r.openShare(ctx, missing[i], r.grants) })
	for _, a := range missing {
		if a.err != nil {
			r.client.Refused(fmt.Errorf("share group %.200q on %s: %w", r.session.group, a.source.Loaded().FullName, a.err))
		}
	}
}

func (r *request) openShare(ctx context.Context, a *Answer, grants int64) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	loaded := a.source.Loaded()
	if err := r.admit(ctx, a.Key, loaded.Name); err != nil {
		return err
	}
	p, err := loaded.OpenShare(ctx, r.session.group, func() (int64, error) { return r.firstOffset(ctx, a.source) })
	if err != nil {
		return err
	}
	a.admitted = admitted{p, loaded, grants}
	r.session.set(a.Key, a.admitted)
	return nil
}

// firstOffset returns where a group begins in a partition.
func (r *request) firstOffset(ctx context.Context, from Source) (int64, error) {
	if !r.AllShare() {
		return 0, errOlderBrokers
	}
	settings, err := r.Configs.Fresh(ctx, r.session.group)
	log := from.Log()
	// All records of a topic that the group has waited for are later than its subscription, whenever the members first fetch.
	share, _ := r.Core.Topics.Groups.Share(from.Loaded().Name.Partitioned().String(), r.session.group)
	if share.Awaited && settings.Back == groupconfig.Latest {
		settings.Back = groupconfig.Earliest
	}
	end := log.Tail().Limit(settings.Committed) // before the search, so that a record which comes in between is not passed over
	switch {
	case err != nil || settings.Back == groupconfig.Latest:
		return end, err
	case settings.Back == groupconfig.Earliest:
		return jobs.Await(ctx, "start of the log", log.Start)
	}
	found, err := jobs.Await(ctx, "offset for a time", func(done func(offsetlog.Found, error)) {
		log.FindTime(max(0, time.Now().Add(-settings.Back).UnixMilli()), done)
	})
	if found.Offset >= 0 {
		return min(found.Offset, end), err
	}
	return end, err
}

func (r *request) rules() sharepartition.Rules {
	return sharepartition.Rules{Lock: r.settings.Lock, DeadLetters: r.settings.DeadLetterTopic != ""}
}

// acknowledge applies the acknowledgements, and begins to store them.
func (r *request) acknowledge() {
	renews := func(a sharestate.Ack) bool { return slices.Contains(a.Types, sharestate.Renew) }
	for _, a := range r.Partitions {
		if len(a.acks) > 0 { // even one that comes too late shows that the application runs
			r.session.isolation.stalled.Store(false)
		}
		switch {
		case len(a.acks) == 0:
		case a.err != nil:
			a.ackErr = a.err
		case a.partition == nil:
			a.ackErr = sharestate.ErrNotHeld
		case !r.settings.Renews && slices.ContainsFunc(a.acks, renews):
			a.ackErr = fmt.Errorf("share.renew.acknowledge.enable is false, or %w", sharestate.ErrNotHeld)
		default:
			if r.stored == nil {
				r.stored = make(chan storedAck, len(r.Partitions))
			}
			r.unstored++
			a.ackErr = context.Canceled
			a.partition.Acknowledge(r.session.holder, a.acks, r.rules(), func(err error) { r.stored <- storedAck{a, err} })
		}
	}
}

// finish waits until the acknowledgements are stored, and keeps the partitions of which there is something to tell.
func (r *request) finish(ctx context.Context, epoch int32) *Result {
	for ; r.unstored > 0 && ctx.Err() == nil; r.unstored-- {
		select {
		case s := <-r.stored:
			s.of.ackErr = s.err
		case <-ctx.Done():
		}
	}
	if epoch == closeEpoch {
		r.sessions.end(r.session, false)
	}
	r.Partitions = slices.DeleteFunc(r.Partitions, func(a *Answer) bool { return !a.named && a.err == nil && len(a.Batches) == 0 })
	for _, a := range r.Partitions {
		if len(a.Batches) == 0 && a.fetches { // else the next fetch meets the error again
			a.Code, a.Message = codeOf(r.client, a.err), textOf(a.err)
		}
		a.AckCode, a.AckMessage = codeOf(r.client, a.ackErr), textOf(a.ackErr)
		r.Bytes += a.Bytes
	}
	slices.SortStableFunc(r.Partitions, func(a, b *Answer) int { return slices.Compare(a.TopicID[:], b.TopicID[:]) })
	return &r.Result
}

// ByTopic returns the partitions of each topic.
func (r *Result) ByTopic() (topics [][]*Answer) {
	first := 0
	for i, a := range r.Partitions {
		if i+1 == len(r.Partitions) || r.Partitions[i+1].TopicID != a.TopicID {
			topics = append(topics, r.Partitions[first:i+1])
			first = i + 1
		}
	}
	return topics
}
