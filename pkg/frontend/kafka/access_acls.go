package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
)

// maxOpenFilters bounds the filters of a request that have to look at every binding.
const maxOpenFilters = 1000

func (c accessCall) authorizeForACLs(ctx context.Context, need authz.Need) error {
	if !c.Authorizer.Authorizes() {
		return errNoAuthorization
	}
	return c.authorize(ctx, need)
}

// patternIn knows that version 0 of the requests has only literal names.
func patternIn(version int16, t kmsg.ACLResourcePatternType) acl.PatternType {
	if version == 0 {
		return acl.Literal
	}
	return acl.PatternType(t)
}

// DescribeACLs lists the bindings of a filter by their resources.
func (c accessCall) DescribeACLs(ctx context.Context, req *kmsg.DescribeACLsRequest) kmsg.Response {
	filter := acl.Filter{
		ResourceType: acl.ResourceType(req.ResourceType), PatternType: patternIn(req.Version, req.ResourcePatternType),
		Name: req.ResourceName, Principal: req.Principal, Host: req.Host,
		Operation: acl.Operation(req.Operation), Permission: acl.Permission(req.PermissionType),
	}
	var found []acl.Binding
	err := cmp.Or(c.authorizeForACLs(ctx, authz.DescribeCluster), filter.Validate())
	if err == nil {
		found, err = c.Store.ACLs(ctx, func(b acl.Binding) bool { return b.ResourceType != acl.Subject && filter.Matches(b) })
	}
	resp := kmsg.NewPtrDescribeACLsResponse()
	resp.ErrorCode, resp.ErrorMessage = accessResult(err)
	for i, b := range found {
		if i == 0 || b.Pattern != found[i-1].Pattern {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(b.ResourceType), ResourceName: b.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(b.PatternType),
			})
		}
		resource := &resp.Resources[len(resp.Resources)-1]
		resource.ACLs = append(resource.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return resp
}

// CreateACLs stores the bindings that are valid.
func (c accessCall) CreateACLs(ctx context.Context, req *kmsg.CreateACLsRequest) kmsg.Response {
	err := c.authorizeForACLs(ctx, authz.AlterCluster)
	faults := make([]error, len(req.Creations))
	var valid []acl.Binding
	for i, r := range req.Creations {
		b := bindingIn(req.Version, r)
		faults[i] = cmp.Or(err, b.Validate())
		if faults[i] == nil {
			valid = append(valid, b)
		}
	}
	if len(valid) > 0 {
		err = c.Store.CreateACLs(ctx, valid)
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(faults))
	for i, fault := range faults {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = accessResult(cmp.Or(fault, err))
	}
	return resp
}

func bindingIn(version int16, r kmsg.CreateACLsRequestCreation) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{
			ResourceType: acl.ResourceType(r.ResourceType), PatternType: patternIn(version, r.ResourcePatternType), Name: r.ResourceName,
		},
		Principal: r.Principal, Host: r.Host, Operation: acl.Operation(r.Operation), Permission: acl.Permission(r.PermissionType),
	}
}

// DeleteACLs names each deleted binding under one of the filters that match it.
func (c accessCall) DeleteACLs(ctx context.Context, req *kmsg.DeleteACLsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteACLsResponse()
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	aclFilters, invalid := filtersIn(req)
	err := cmp.Or(c.authorizeForACLs(ctx, authz.AlterCluster), invalid)
	var deleted []acl.Binding
	if err == nil {
		deleted, err = c.deleteMatching(ctx, aclFilters)
	}
	if err != nil {
		code, message := accessResult(err)
		for i := range resp.Results {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = code, message
		}
		return resp
	}
	for _, b := range deleted {
		r := &resp.Results[aclFilters.indexFor(b)]
		r.MatchingACLs = append(r.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
			ResourceType: kmsg.ACLResourceType(b.ResourceType), ResourceName: b.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(b.PatternType), Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return resp
}

func (c accessCall) deleteMatching(ctx context.Context, f *aclFilters) (found []acl.Binding, err error) {
	if len(f.open) > 0 {
		found, err = c.Store.ACLs(ctx, func(b acl.Binding) bool { return b.ResourceType != acl.Subject && f.indexFor(b) >= 0 })
		if err != nil {
			return nil, err
		}
	}
	for b := range f.exact {
		found = append(found, b)
	}
	return c.Store.DeleteACLs(ctx, found)
}

// aclFilters are those of a request, with their indexes. Tools delete thousands of bindings by exact filters, which need no search.
type aclFilters struct {
	exact map[acl.Binding]int
	open  []openFilter
}

type openFilter struct {
	acl.Filter
	index int
}

func filtersIn(req *kmsg.DeleteACLsRequest) (*aclFilters, error) {
	f := &aclFilters{exact: map[acl.Binding]int{}}
	for i, r := range req.Filters {
		filter := acl.Filter{
			ResourceType: acl.ResourceType(r.ResourceType), PatternType: patternIn(req.Version, r.ResourcePatternType),
			Name: r.ResourceName, Principal: r.Principal, Host: r.Host,
			Operation: acl.Operation(r.Operation), Permission: acl.Permission(r.PermissionType),
		}
		if err := filter.Validate(); err != nil {
			return nil, err
		}
		if b, exact := filter.Exact(); exact {
			f.exact[b] = i
		} else {
			f.open = append(f.open, openFilter{filter, i})
		}
	}
	if len(f.open) > maxOpenFilters {
		return nil, fmt.Errorf("%w: more than %d filters that leave a field open", acl.ErrInvalid, maxOpenFilters)
	}
	return f, nil
}

// indexFor returns -1 if no filter matches.
func (f *aclFilters) indexFor(b acl.Binding) int {
	if i, found := f.exact[b]; found {
		return i
	}
	if i := slices.IndexFunc(f.open, func(o openFilter) bool { return o.Matches(b) }); i >= 0 {
		return f.open[i].index
	}
	return -1
}
