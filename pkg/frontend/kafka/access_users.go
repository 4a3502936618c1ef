package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/access"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/scram"
)

// DescribeUsers shows the mechanisms and iterations of the named users, or of all.
func (c accessCall) DescribeUsers(ctx context.Context, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	var users []access.User
	err := c.authorize(ctx, authz.DescribeCluster)
	if err == nil {
		users, err = c.Store.Users(ctx)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = accessResult(err)
		return resp
	}
	missing := map[string]bool{}
	for _, u := range req.Users {
		missing[u.Name] = true
	}
	for _, u := range users {
		if len(req.Users) > 0 && !missing[u.Name] {
			continue
		}
		delete(missing, u.Name)
		r := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: u.Name}
		for _, credential := range u.Credentials {
			r.CredentialInfos = append(r.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{
				Mechanism: int8(1 + slices.Index(scram.Mechanisms(), credential.Mechanism)), Iterations: int32(credential.Iterations),
			})
		}
		resp.Results = append(resp.Results, r)
	}
	code, message := accessResult(access.ErrNoCredential)
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		resp.Results = append(resp.Results, kmsg.DescribeUserSCRAMCredentialsResponseResult{
			User: name, ErrorCode: code, ErrorMessage: message,
		})
	}
	return resp
}

// userChange gathers what a request says about one user.
type userChange struct {
	access.UserChange
	named []int8 // mechanisms
	fault error
}

type userChanges map[string]*userChange

// add returns the user's change and the mechanism of a number, and notes a fault of that.
func (all userChanges) add(name string, number int8) (*userChange, scram.Mechanism) {
	if all[name] == nil {
		all[name] = &userChange{UserChange: access.UserChange{Name: name}}
	}
	switch u := all[name]; {
	case number < 1 || int(number) > len(scram.Mechanisms()):
		u.fault = errMechanism
	case slices.Contains(u.named, number):
		u.fault = errDuplicate
	default:
		u.named = append(u.named, number)
		return u, scram.Mechanisms()[number-1]
	}
	return all[name], ""
}

// AlterUsers makes all changes of each user, or none.
func (c accessCall) AlterUsers(ctx context.Context, req *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	changes := userChanges{}
	for _, d := range req.Deletions {
		u, mechanism := changes.add(d.Name, d.Mechanism)
		u.Delete = append(u.Delete, mechanism)
	}
	for _, s := range req.Upsertions {
		u, mechanism := changes.add(s.Name, s.Mechanism)
		credential, err := scram.FromSalted(mechanism, int(s.Iterations), s.Salt, s.SaltedPassword)
		u.Set = append(u.Set, credential)
		u.fault = cmp.Or(u.fault, err)
	}
	denied := c.authorize(ctx, authz.AlterCluster)
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		err := cmp.Or(denied, changes[name].fault)
		if err == nil {
			err = c.changeUser(ctx, changes[name].UserChange)
		}
		code, message := accessResult(err)
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User: name, ErrorCode: code, ErrorMessage: message,
		})
	}
	return resp
}

func (c accessCall) changeUser(ctx context.Context, change access.UserChange) error {
	if err := c.Authorizer.AuthorizeUserChange(ctx, c.Who, change.Name); err != nil {
		return err
	}
	return c.Store.ChangeUser(ctx, change)
}
