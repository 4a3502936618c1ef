package schemacodec

import (
	"fmt"
	"strings"
	"testing"
)

// placeTable has each way in which a type and its value can stand in a schema.
var placeTable = [][2]string{
	{`%s`, `%s`}, {`["null",%s]`, `%s`}, {`{"type":"array","items":%s}`, `[%s]`}, {`{"type":"map","values":%s}`, `{"k":%s}`},
	{`{"type":"record","name":"R","fields":[{"name":"next","type":["null","R"]},{"name":"f","type":%s}]}`, `{"next":null,"f":%s}`},
	{`["null",{"type":"record","name":"R","fields":[{"name":"f","type":["null",%s]}]}]`, `{"R":{"f":%s}}`},
}

func codecAt(t *testing.T, place [2]string, inner string) *Codec {
	c, err := New(Schema{Type: "AVRO", Data: fmt.Appendf(nil, place[0], inner)})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestADecimalInQuotesIsRefused(t *testing.T) {
	for _, place := range placeTable {
		c := codecAt(t, place, `{"type":"bytes","logicalType":"decimal","precision":10,"scale":2}`)
		for value, refused := range map[string]bool{`"9.99"`: true, `"5"`: true, `"-1,5"`: true, `9.99`: false, `"\u0003ç"`: false} {
			m, err := c.Encode(fmt.Appendf(nil, place[1], value))
			shown, _ := c.Decode(m)
			if refused && !strings.Contains(fmt.Sprint(err), "without quotes") || !refused && !strings.Contains(string(shown), "9.99") {
				t.Errorf("%s in %s: %s, %v", value, place[0], shown, err)
			}
		}
	}
}

func TestNoNumberChangesItsUnit(t *testing.T) {
	long := func(logical string) string { return `{"type":"long","logicalType":"` + logical + `"}` }
	decimal := func(scale string) string {
		return `{"type":"bytes","logicalType":"decimal","precision":9,"scale":` + scale + `}`
	}
	for _, place := range placeTable {
		for pair, refused := range map[[2]string]bool{
			{long("timestamp-millis"), long("timestamp-micros")}:                true,
			{`{"type":"int","logicalType":"time-millis"}`, long("time-micros")}: true,
			{decimal("2"), decimal("3")}:                                        true,
			{long("timestamp-millis"), long("timestamp-millis")}:                false,
			{`"long"`, long("timestamp-millis")}:                                false,
		} {
			writer, reader := codecAt(t, place, pair[0]), codecAt(t, place, pair[1])
			m, _ := writer.Encode(fmt.Appendf(nil, place[1], "5"))
			_, unwritten := NewRewriter(writer, reader, reader)(m.Value)
			if err := reader.CheckUnits(writer); (err != nil) != refused || (unwritten != nil) != refused {
				t.Errorf("%s in %s: %v; rewriting: %v", pair, place[0], err, unwritten)
			}
		}
	}
}
