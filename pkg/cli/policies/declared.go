package policies

import (
	"encoding/json"

	"geminga/pkg/messaging/policy"
)

// Notation reads and prints the values of one policy for the files of geminga apply, in the words of geminga policies.
type Notation struct{ n notation }

// Notations returns those of the policies that have a command, by their names in the admin REST.
func Notations() map[string]Notation {
	byName := map[string]Notation{}
	for _, n := range all() {
		byName[n.route] = Notation{n}
	}
	return byName
}

// Parse reads the arguments of geminga policies set. The parts that are left out get their defaults.
func (n Notation) Parse(args []string) (json.RawMessage, error) {
	v, err := n.n.parse(args, nil)
	if err != nil {
		return nil, err
	}
	return v.encode()
}

// Print returns a value as geminga policies list shows it.
func (n Notation) Print(text json.RawMessage) string { return n.n.print(decode(text)) }

// Parts returns the name and the text of each part of a value that is printed.
func (n Notation) Parts(text json.RawMessage) (parts [][2]string) {
	v := decode(text)
	for _, p := range n.n.parts {
		if shown := p.print(v[p.field]); shown != "" {
			parts = append(parts, [2]string{p.name, shown})
		}
	}
	return parts
}

// Form says how the policy is written.
func (n Notation) Form() string { return n.n.form() }

// FormOf says how one part is written.
func FormOf(p policy.Part) string { return partOf(p).form }

// Tightens reports whether a change may delete what was kept before.
func (n Notation) Tightens(before, after json.RawMessage) bool {
	return n.n.tightens(decode(before), decode(after))
}
