package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
	"geminga/pkg/security/scram"
	"geminga/pkg/sys/textfile"
)

// This file reads and plans ACLs, users and quotas.

type wantedUser struct {
	place
	password string // empty: it is not managed, or not at hand
	managed  bool
}

type wantedQuota struct {
	place
	rates map[quota.Key]*float64
}

const noRate = "none"

func roleIn(text string) string { return strings.TrimPrefix(text, acl.UserPrefix) }

func (l *loader) addUser(ctx context.Context, u *user) {
	name := roleIn(u.Name)
	if strings.TrimSpace(name) == "" || name == acl.Wildcard {
		l.addf(u.of("name"), "a user needs a name other than *")
	}
	if !l.isFirst(u.place, "user "+name) {
		return
	}
	w := &wantedUser{place: u.place, managed: u.PasswordFile != "" || u.PasswordEnv != ""}
	l.users[name] = w
	if u.PasswordFile != "" && u.PasswordEnv != "" {
		l.addf(u.place, "give passwordFile or passwordEnv, not both")
	}
	if !w.managed {
		return
	}
	text, err := l.readPassword(ctx, u)
	if err != nil && l.passwordsOptional {
		l.session.Warn(fmt.Sprintf("%s: the password of %s is not compared: %v", u.place, name, err))
	} else if !l.add(u.place, err) {
		w.password = strings.TrimRight(string(textfile.Clean(text)), "\n")
		l.add(u.place, checkPassword(w.password))
	}
}

func (l *loader) readPassword(ctx context.Context, u *user) ([]byte, error) {
	const maxPasswordFile = 4 << 10
	if u.PasswordFile != "" {
		return l.session.ReadFile(ctx, beside(u.place, u.PasswordFile), maxPasswordFile)
	}
	if text := l.session.Getenv(u.PasswordEnv); text != "" {
		return []byte(text), nil
	}
	return nil, errors.New("the variable that passwordEnv names is not set") // without its name, in case that is the password
}

func checkPassword(password string) error {
	if password == "" || strings.Contains(password, "\n") || textfile.CheckUTF8([]byte(password)) != nil {
		return errors.New("a password is one line of UTF-8")
	}
	if strings.HasPrefix(password, "token:") {
		return errors.New(`a password cannot begin with "token:"`)
	}
	_, err := scram.FromPassword(scram.SHA256, password)
	return err
}

// resources returns the fields of a rule that name one, by type.
func (r *rule) resources() map[acl.ResourceType]*string {
	return map[acl.ResourceType]*string{
		acl.Topic: &r.Topic, acl.Group: &r.Group, acl.TransactionalID: &r.TransactionalID, acl.Subject: &r.Subject,
	}
}

func (r *rule) pattern() (acl.Pattern, error) {
	var found []acl.Pattern
	if r.Cluster {
		found = append(found, acl.Pattern{ResourceType: acl.Cluster, PatternType: acl.Literal, Name: acl.ClusterName})
	}
	for resource, name := range r.resources() {
		if *name != "" {
			found = append(found, acl.Pattern{ResourceType: resource, PatternType: acl.Literal, Name: session.Short(*name)})
		}
	}
	if len(found) != 1 {
		return acl.Pattern{}, errors.New("an ACL needs exactly one of topic, group, transactionalId, subject and cluster")
	}
	p := found[0]
	if r.Prefix != nil && *r.Prefix {
		p.PatternType = acl.Prefixed
	}
	if looksLikePattern(p.Name) && r.Prefix == nil || p.PatternType == acl.Prefixed && strings.HasSuffix(p.Name, acl.Wildcard) {
		return p, fmt.Errorf("%q would be taken literally; write it without *, and add prefix: true", p.Name)
	}
	return p, nil
}

// looksLikePattern is true for a name such as orders*, in which the asterisk is an ordinary character.
func looksLikePattern(name string) bool {
	return name != acl.Wildcard && strings.HasSuffix(name, acl.Wildcard)
}

func (l *loader) addRule(r *rule) {
	pattern, err := r.pattern()
	if l.add(r.place, err) {
		return
	}
	if len(r.Allow)+len(r.Deny) == 0 {
		l.addf(r.place, "an ACL needs operations in allow or deny")
	}
	b := acl.Binding{Pattern: pattern, Principal: acl.UserPrefix + roleIn(r.Role), Host: cmp.Or(r.Host, acl.Wildcard)}
	for permission, operations := range map[acl.Permission][]string{acl.Allow: r.Allow, acl.Deny: r.Deny} {
		for _, operation := range operations {
			b.Permission = permission
			if !l.add(r.of(permission.String()), b.Operation.UnmarshalText([]byte(operation))) && !l.add(r.place, b.Validate()) {
				l.acls[b] = r.place
			}
		}
	}
}

func quotaName(e quota.Entity) string {
	switch {
	case e.ClientID == "":
		return "quota of the role " + e.User
	case e.User == "":
		return "quota of the client id " + e.ClientID
	}
	return "quota of the role " + e.User + " with the client id " + e.ClientID
}

func rateName(key quota.Key) string {
	if key == quota.Producer {
		return "produce"
	}
	return "consume"
}

func printRate(bytes float64) string {
	if bytes == 0 {
		return noRate
	}
	return units.Size(int64(min(bytes, 1<<62)))
}

func (l *loader) addQuota(r *rates) {
	change := quota.Change{Entity: quota.Entity{User: roleIn(r.Role), ClientID: r.ClientID}, Rates: map[quota.Key]*float64{}}
	for key, text := range map[quota.Key]string{quota.Producer: r.Produce, quota.Consumer: r.Consume} {
		if text == noRate {
			change.Rates[key] = nil
		} else if text != "" {
			bytes, err := units.ParseSize(strings.TrimSuffix(text, "/s"))
			if l.add(r.of(rateName(key)), err) {
				return
			}
			change.Rates[key] = new(float64(bytes))
		}
	}
	if len(change.Rates) == 0 {
		l.addf(r.place, "a quota needs produce or consume")
	}
	if !l.add(r.place, change.Validate()) && l.isFirst(r.place, quotaName(change.Entity)) {
		l.quotas[change.Entity] = &wantedQuota{r.place, change.Rates}
	}
}

func accessName(m authz.Mark) string {
	switch {
	case m.User != "":
		return "user " + m.User
	case m.Quota != quota.Entity{}:
		return quotaName(m.Quota)
	}
	return "ACL " + m.ACL.String()
}

// accessPlace is false if the files do not declare the record.
func (w *wanted) accessPlace(m authz.Mark) (place, bool) {
	if u := w.users[m.User]; u != nil {
		return u.place, true
	}
	if q := w.quotas[m.Quota]; q != nil {
		return q.place, true
	}
	at, ok := w.acls[m.ACL]
	return at, ok
}

// planAccess reads only the kinds of records that the files have, so a tenant's admin needs no right to the others.
func (p *planner) planAccess(ctx context.Context) {
	if len(p.acls) > 0 {
		p.planACLs(ctx)
	}
	if len(p.users) > 0 {
		p.planUsers(ctx)
	}
	if len(p.quotas) > 0 {
		p.planQuotas(ctx)
	}
	if len(p.acls)+len(p.users)+len(p.quotas) == 0 || len(p.list) > 0 {
		return
	}
	marks, err := p.admin.AccessMarks(ctx)
	p.add(place{}, err)
	for _, m := range marks {
		at, declared := p.accessPlace(m)
		if !declared || m.Owner == p.owner || !p.mayTakeOver(at, accessName(m), m.Owner) {
			continue
		}
		s := step{Action: change, Object: accessName(m), Details: []string{"owner: " + m.Owner + " -> " + p.owner}, at: at}
		m.Owner = p.owner
		p.schedule(phaseDenials, s, func(ctx context.Context) error { return p.admin.TakeOverAccess(ctx, m) })
	}
}

// firstOf returns the earliest place, at which an error about all of them is reported.
func firstOf[K comparable, V any](all map[K]V, placeOf func(V) place) (first place) {
	for _, v := range all {
		if at := placeOf(v); first.file == "" || at.file < first.file || at.file == first.file && at.line < first.line {
			first = at
		}
	}
	return first
}

func (p *planner) planACLs(ctx context.Context) {
	stored, err := p.admin.ACLs(ctx, nil)
	if p.add(firstOf(p.acls, func(at place) place { return at }), err) {
		return
	}
	missing := maps.Clone(p.acls)
	for _, b := range stored.ACLs {
		delete(missing, b)
	}
	for b, at := range missing {
		when := phaseAccess
		if b.Permission == acl.Deny {
			when = phaseDenials
		}
		p.schedule(when, step{Action: create, Object: "ACL " + b.String(), at: at}, func(ctx context.Context) error {
			return p.admin.DeclareACLs(ctx, p.owner, []acl.Binding{b})
		})
	}
}

func (p *planner) planUsers(ctx context.Context) {
	stored, err := p.admin.Users(ctx)
	if p.add(firstOf(p.users, func(u *wantedUser) place { return u.place }), err) {
		return
	}
	exists := map[string]bool{}
	for _, u := range stored {
		exists[u.Name] = true
	}
	each(ctx, slices.Collect(maps.Keys(p.users)), func(name string) {
		u := p.users[name]
		s := step{Action: create, Object: "user " + name, at: u.place}
		switch {
		case !exists[name] && !u.managed:
			p.addf(u.place, "the user %s does not exist, so it needs passwordFile or passwordEnv", name)
		case exists[name] && u.password == "":
			return
		case exists[name]:
			if same, err := p.admin.HasPassword(ctx, name, u.password); p.add(u.place, err) || same {
				return
			}
			s.Action, s.Details = change, []string{"password"}
		}
		p.schedule(phaseUsers, s, func(ctx context.Context) error { return p.admin.DeclarePassword(ctx, p.owner, name, u.password) })
	})
}

func (p *planner) planQuotas(ctx context.Context) {
	all, err := p.admin.Quotas(ctx)
	if p.add(firstOf(p.quotas, func(q *wantedQuota) place { return q.place }), err) {
		return
	}
	stored := map[quota.Entity]map[quota.Key]float64{}
	for _, q := range all {
		stored[q.Entity] = q.Rates
	}
	for entity, q := range p.quotas {
		s := step{Action: change, Object: quotaName(entity), at: q.place}
		if stored[entity] == nil {
			s.Action = create
		}
		for _, key := range slices.Sorted(maps.Keys(q.rates)) {
			if before, after := printRate(stored[entity][key]), printRate(*cmp.Or(q.rates[key], new(0.0))); before != after {
				s.describe(rateName(key), before, after)
			}
		}
		if len(s.Details) > 0 {
			p.schedule(phaseAccess, s, func(ctx context.Context) error {
				return p.admin.DeclareQuota(ctx, p.owner, quota.Change{Entity: entity, Rates: q.rates})
			})
		}
	}
}

// pruneAccess returns the ACLs that it deletes.
func (p *planner) pruneAccess(ctx context.Context) map[acl.Binding]bool {
	marks, err := p.admin.AccessMarks(ctx)
	if session.CodeOf(err) == session.Denied { // then this role cannot delete them either
		return nil
	}
	p.add(place{}, err)
	deleted := map[acl.Binding]bool{}
	for _, m := range marks {
		if _, declared := p.accessPlace(m); declared || m.Owner != p.owner {
			continue
		}
		when := phasePruneAccess
		if m.ACL.Permission == acl.Deny {
			when = phasePruneDenials
		}
		deleted[m.ACL] = true
		p.schedule(when, step{Action: remove, Object: accessName(m)}, func(ctx context.Context) error { return p.deleteAccess(ctx, m) })
	}
	return deleted
}

func (p *planner) deleteAccess(ctx context.Context, m authz.Mark) error {
	switch {
	case m.User != "":
		return ignore(session.NotFound, p.admin.DeleteUser(ctx, m.User))
	case m.Quota != quota.Entity{}:
		_, err := p.admin.ChangeQuota(ctx,
			quota.Change{Entity: m.Quota, Rates: map[quota.Key]*float64{quota.Producer: nil, quota.Consumer: nil}})
		return err
	}
	return p.admin.DeleteACLs(ctx, []acl.Binding{m.ACL})
}
