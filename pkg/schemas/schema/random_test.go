package schema

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strings"
)

// generator writes a random schema. Each choice depends on the seed and on its place in the schema alone, so a
// mutant, which chooses otherwise at a few places, is much like the original.
type generator struct {
	seed   uint64
	mutant bool
}

func (g generator) choose(place string, among ...string) string {
	h := fnv.New64a()
	h.Write([]byte(place))
	rng := rand.NewPCG(g.seed, h.Sum64())
	n := rng.Uint64()
	if g.mutant && rng.Uint64()%12 == 0 {
		n = rng.Uint64()
	}
	return among[n%uint64(len(among))]
}

func (g generator) name(place string) string {
	return fmt.Sprintf(g.choose(place+" name", "m.%s", "m.%s", "n.%s", "m.X%s", "m.Y%s,'aliases':['%[1]s']"), place)
}

func (g generator) record(place string) string {
	name := g.name(place)
	self, _, _ := strings.Cut(name, ",")
	var fields []string
	for _, f := range []string{"a", "b", "c"} {
		typ, value := g.typ(place+f, self)
		if value != "" {
			typ += g.choose(place+f+" default", "", ",'default':"+value, ",'default':"+value)
		}
		if field := g.choose(place+f+" field", "", f+" "+typ, f+" "+typ, f+"2 "+typ+",'aliases':['"+f+"']"); field != "" {
			fields = append(fields, field)
		}
	}
	return rec(name, fields...)
}

func (g generator) typ(place, outer string) (typ, value string) {
	kinds := []string{"number", "text", "enum", "fixed", "self"}
	if len(place) < 5 {
		kinds = append(kinds, "array", "map", "record", "records", "records")
	}
	switch g.choose(place+" kind", kinds...) {
	case "number":
		typ, value = g.choose(place, "'int'", "'long'", "'float'", "'double'"), "1"
	case "text":
		typ, value = g.choose(place, "'string'", "'bytes'"), "''"
	case "enum":
		typ, value = enum(g.name(place), g.choose(place, "'A'", "'A','B'", "'B','A'")), "'A'"
	case "fixed":
		typ, value = named("fixed", g.name(place), g.choose(place, "'size':1", "'size':2")), "'x'"
	case "self":
		return "['null','" + outer + "']", "null"
	case "array":
		typ, _ = g.typ(place+"i", outer)
		typ, value = array(typ), "[]"
	case "map":
		typ, _ = g.typ(place+"v", outer)
		typ, value = mapOf(typ), "{}"
	case "record":
		typ = g.record(place)
	case "records":
		return union("'null'", g.record(place+"1"), g.record(place+"2")), "null"
	}
	return g.choose(place+" union", typ, typ, union("'null'", typ), union(typ, "'null'")), value
}

func randomCases() (all []history) {
	for seed := uint64(0); len(all) < 600; seed++ {
		if from, to := (generator{seed, false}).record("R"), (generator{seed, true}).record("R"); from != to {
			all = append(all, history{fmt.Sprint("seed ", seed), bothWays, []Schema{text(Avro, from), text(Avro, to)}})
		}
	}
	return all
}
