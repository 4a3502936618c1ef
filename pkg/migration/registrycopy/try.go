package registrycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/schemas/jsondef"
	"geminga/pkg/schemas/protofile"
	"geminga/pkg/sys/jobs"
)

var errLostReference = errors.New("it refers to a version that does not exist")

// Try finds out which of the missing versions the target would not import. It changes nothing.
//
// The target is asked to check each version, with its id, and refused has its objections. It cannot check a version that refers to
// one that it lacks. Those are tried together with their references, and unparsable has the errors.
func (d *Difference) Try(ctx context.Context) (refused, unparsable []string, _ error) {
	missing := map[key]bool{}
	for _, v := range d.add {
		missing[v.key] = true
	}
	needsMissing := func(v version) bool {
		return slices.ContainsFunc(v.References, func(r reference) bool { return missing[v.resolve(r)] })
	}
	errs := make([]error, len(d.add))
	jobs.Some(len(d.add), requestsAtOnce, func(i int) {
		if v := d.add[i]; needsMissing(v) {
			errs[i] = d.tryWithReferences(ctx, v)
		} else {
			errs[i] = d.copier.target.check(ctx, v)
		}
	})
	for i, v := range d.add {
		switch err := errs[i]; {
		case err == nil || errors.Is(err, errNotFound): // it was parsed, and has nothing to be compared with
		case errors.Is(err, ErrUnreachable) || errors.Is(err, ErrDenied):
			return nil, nil, err
		case needsMissing(v) && !errors.Is(err, errLostReference):
			unparsable = append(unparsable, fmt.Sprintf("%v: %.500s", v.key, err))
		default:
			refused = append(refused, fmt.Sprintf("%v: %v", v.key, err))
		}
	}
	return refused, unparsable, nil
}

// check ignores the verdict on compatibility, which an import does not ask for.
func (r *Registry) check(ctx context.Context, v version) error {
	path := "/compatibility/subjects" + segment(v.Subject) + "/versions/latest"
	v.Subject = ""
	return r.do(ctx, http.MethodPost, path, v, nil)
}

// tryWithReferences parses Protobuf and JSON Schema in this process, with the parsers of Geminga's registry. An Avro schema can
// contain those that it refers to, so the target checks it.
func (d *Difference) tryWithReferences(ctx context.Context, v version) (err error) {
	byName, seen := map[string]string{}, map[key]bool{}
	var fields []string // of an Avro record; each schema comes after those that it refers to
	var visit func(version)
	visit = func(v version) {
		for _, r := range v.References {
			k := v.resolve(r)
			other, exists := d.source[k]
			if !exists {
				err = fmt.Errorf("%w: %v", errLostReference, k)
			}
			byName[r.Name] = cmp.Or(byName[r.Name], other.Schema)
			if !seen[k] {
				seen[k] = true
				visit(other)
			}
		}
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":%s}`, len(fields), v.Schema))
	}
	visit(v)
	switch {
	case err != nil:
	case v.Type == "PROTOBUF":
		_, err = protofile.Compile(protofile.Unnamed, v.Schema, protofile.Among(byName))
	case v.Type == "JSON":
		_, err = jsondef.Parse(v.Schema, byName)
	default:
		v.Schema, v.References = `{"type":"record","name":"WithReferences","fields":[`+strings.Join(fields, ",")+"]}", nil
		err = d.copier.target.check(ctx, v)
	}
	return err
}
