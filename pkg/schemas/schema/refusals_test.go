package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/messaging/policy"
)

// ring has n records, of which each refers to the next one twice, and the last one to the first.
func ring(n int, leaf string) Schema {
	fields := make([]string, n)
	for i := range fields {
		next := fmt.Sprintf("'T%d'", (i+1)%n)
		fields[i] = fmt.Sprintf("f%d %s", i, rec(fmt.Sprint("T", i), "a "+next, "b "+next, "c "+leaf))
	}
	return user(fields...)
}

// wideUnion has n records that all resemble one another.
func wideUnion(n int, prefix string) Schema {
	branches := make([]string, n)
	for i := range branches {
		branches[i] = rec(fmt.Sprint(prefix, i))
	}
	return user("u " + union(branches...))
}

func TestRefusalsNameTheirCause(t *testing.T) {
	deepPair := user()
	for range maxKeyValueDepth + 1 {
		deepPair = pair(user(), deepPair)
	}
	nested := func(n int) Schema {
		return text(Avro, strings.Repeat("{'type':'array','items':", n)+"'int'"+strings.Repeat("}", n))
	}
	for i, c := range []struct {
		old, next Schema
		kind      error
		says      string
	}{
		{user(), user("age 'int'"), ErrIncompatible, `field "age" of R: the writer lacks it, and it has no default`},
		{user(), user("age 'int','default':null"), ErrIncompatible, "its default does not fit"},
		{
			user("a " + rec("n.A", "zip 'long'")), user("a " + rec("n.A", "zip 'int'")), ErrIncompatible,
			`field "zip" of n.A: long cannot be read as int`,
		},
		{pair(user(), user()), pair(user(), Schema{Type: String}), ErrIncompatible, "value: the type is AVRO and cannot become STRING"},
		{user(), user("a ['int','int']"), ErrInvalid, `field "a": a union holds int twice`},
		{user(), Schema{Type: 99}, ErrInvalid, "type 99"},
		{Schema{Data: make([]byte, MaxSize)}, Schema{Data: make([]byte, MaxSize+1)}, ErrInvalid, "the limit is 3145728"},
		{nested(maxNesting), nested(maxNesting + 1), ErrInvalid, "the limit is 1000"},
		{user(), nested(100_000), ErrInvalid, "max depth"},
		{user(), user(strings.Repeat("a", maxNameSize+1) + " 'int'"), ErrInvalid, "the limit is 1024"},
		{user(), deepPair, ErrInvalid, "more than 8 deep"},
		{ring(1000, "'int'"), ring(1000, "'long'"), nil, ""}, // 2^1000 paths, 1000 pairs
		{ring(1000, "'int'"), ring(999, "'int'"), ErrInvalid, "10000 levels"},
		{wideUnion(5000, "A"), wideUnion(5001, "A"), nil, ""},
		{wideUnion(5000, "A"), wideUnion(5000, "B"), ErrInvalid, "4000000 steps"},
		{user(), user("a 'R','default':{}"), ErrInvalid, "10000 levels"}, // a default without end
	} {
		r := NewRegistry(newStore())
		wantVersion(t, r, c.old, 0)
		_, err := r.Register(t.Context(), topic, c.next, policy.SchemaBackward)
		if !errors.Is(err, c.kind) || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("case %d: got %v, want %v with %q", i, err, c.kind, c.says)
		}
	}
}

// No input makes the rules panic, and a schema without aliases reads what it wrote itself.
func FuzzDefinitions(f *testing.F) {
	for i, h := range slices.Concat(strategyCases(), changeCases(), defaultCases()) {
		if i%10 == 0 {
			f.Add(int32(h.schemas[0].Type), h.schemas[0].Data, h.schemas[1].Data)
		}
	}
	f.Fuzz(func(t *testing.T, typ int32, a, b []byte) {
		old, oldErr := parse(Schema{Type: Type(typ), Data: a}, 0)
		d, err := parse(Schema{Type: Type(typ), Data: b}, 0)
		if oldErr != nil || err != nil {
			return
		}
		_ = d.follows(old, producerRule(policy.SchemaFullTransitive))
		if err := d.follows(d, producerRule(policy.SchemaFullTransitive)); err != nil && !strings.Contains(string(b), "aliases") {
			t.Fatal(err)
		}
	})
}
