package policy

import (
	"cmp"
	"net/http"
	"reflect"
	"strings"
)

// Descriptor says how administrators reach one policy. The REST routes, the range check, geminga policies, the console and the
// migration from Pulsar are all made from these; none of them has a list of policies of its own.
type Descriptor struct {
	// Field returns a pointer to the policy's field. It is nil for one of Pulsar's policies that can never be set here.
	Field func(*Policies) any
	// Key says which entry is meant if the field is a map with several values of the policy.
	Key Key
	// Namespace and Topic are the routes at those levels. With the zero Route, the level does not have the policy.
	Namespace, Topic Route
	// NotInPulsar marks a policy that only Geminga has. A migration leaves it alone.
	NotInPulsar bool
	// Description is for the manual of the REST API and for the console.
	Description string

	// The rest is for people. The console shows the policies that have a Title, and geminga those that have a Command.
	Group   Group
	Title   string
	Command string // the name in geminga policies
	Help    string // replaces Description there, where values are written with their units
	Parts   []Part
	Loses   string // what a stricter value deletes; geminga and the console ask before they set one
}

// Key selects an entry of a field that is a map.
type Key string

// A backlog quota has its kind, QuotaOfSize or QuotaOfAge, as its Key.
const (
	ByCluster      Key = "cluster"      // the name of this cluster
	BySubscription Key = "subscription" // the subscription in the route
)

// IsQuota reports that the key is a kind of backlog quota.
func (k Key) IsQuota() bool { return k == QuotaOfSize || k == QuotaOfAge }

// Group is the heading under which the console shows a policy.
type Group string

// The groups.
const (
	GroupStorage Group = "Keeping messages"
	GroupOffload Group = "Tiered storage"
	GroupLimits  Group = "Rates and limits"
	GroupClients Group = "Clients and schemas"
)

// Name identifies the policy in the REST API and in errors.
func (d *Descriptor) Name() string {
	name := cmp.Or(d.Namespace.Name, d.Topic.Name)
	if d.Key == QuotaOfAge { // it shares its route with the quota of size
		name += "ByAge"
	}
	return name
}

// JSONName returns the name of the policy's field in JSON, or "" if it has no field.
func (d *Descriptor) JSONName() string {
	if d.Field == nil {
		return ""
	}
	var p Policies
	for f, value := range reflect.ValueOf(&p).Elem().Fields() {
		if value.Addr().Interface() == d.Field(&p) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return name
		}
	}
	return ""
}

func (d *Descriptor) field(p *Policies) reflect.Value { return reflect.ValueOf(d.Field(p)).Elem() }

// Get returns the policy's value, or nil if it is not set. key is ignored unless the policy has a Key.
func (d *Descriptor) Get(p *Policies, key string) any {
	if d.Field == nil {
		return nil
	}
	value := d.field(p)
	if d.Key != "" {
		value = value.MapIndex(reflect.ValueOf(key))
	}
	if !value.IsValid() || value.IsZero() {
		return nil
	}
	return value.Interface()
}

// NewValue returns a pointer to a zero value of the policy, to decode into and to pass to Set.
func (d *Descriptor) NewValue() any {
	t := d.field(&Policies{}).Type()
	if d.Key != "" {
		t = t.Elem()
	}
	return reflect.New(t).Interface()
}

// Set gives the policy the value at a pointer from NewValue. The zero value removes the policy.
func (d *Descriptor) Set(p *Policies, key string, pointer any) {
	field, value := d.field(p), reflect.ValueOf(pointer).Elem()
	if d.Key == "" {
		field.Set(value)
		return
	}
	if field.IsNil() {
		field.Set(reflect.MakeMap(field.Type()))
	}
	if value.IsZero() {
		value = reflect.Value{} // deletes the entry
	}
	field.SetMapIndex(reflect.ValueOf(key), value)
}

// Route is the path of a policy below a namespace or a topic, as Pulsar has it. GET reads the policy there, DELETE removes it,
// and Method sets it.
type Route struct {
	Method, Name string
	From         ValueSource
	Unset        any  // what GET answers if the policy is not set; nil: an empty body
	Applied      bool // GET answers what is in force, also without ?applied=true
	Local        bool // ?isGlobal=true changes nothing
	Answers200   bool // a change is answered with 200, not 204
}

// ValueSource says where a request has the value to set.
type ValueSource uint8

// The sources.
const (
	FromBody  ValueSource = iota // as JSON
	FromText                     // the body as it comes, with or without quotes
	FromQuery                    // the parameter with the name of the route
	FromCall                     // nowhere: the request itself turns a switch on
)

// NoContent as Route.Unset stands for status 204.
type NoContent struct{}

// Exists reports that the level has the policy.
func (r Route) Exists() bool { return r.Name != "" }

func post(name string) Route { return Route{Method: http.MethodPost, Name: name} }
func put(name string) Route  { return Route{Method: http.MethodPut, Name: name} }

func (r Route) from(s ValueSource) Route {
	r.From = s
	return r
}

func (r Route) or(unset any) Route {
	r.Unset = unset
	return r
}

func (r Route) orApplied() Route {
	r.Applied = true
	return r
}

func (r Route) neverGlobal() Route {
	r.Local = true
	return r
}

func (r Route) with200() Route {
	r.Answers200 = true
	return r
}
