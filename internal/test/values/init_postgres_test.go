//go:build realsql

package values

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// The table that init declares for the recorded events has the values of the one that they came from.
func TestInitLosesNoValueOfDebezium(t *testing.T) {
	for _, c := range []struct{ connector, format string }{
		{"default", "schemas"}, {"default", "avro"}, {"strings", "schemas"}, {"default", "plain"},
	} {
		t.Run(c.connector+" "+c.format, func(t *testing.T) {
			// Debezium does not send these whole: see TestDebezium.
			r, p := newTrip(t, "span", "odd", "span_list", "spot_list", "cost_list", "odd_list", "feeling_list", "lexemes_list",
				"bits_list"), newProject(t)
			input := recordedInput(p, c.connector, c.format, "awkward")
			p.initAndRun("p.yaml", input...)
			p.write("p.sql", p.initAndRun("p.sql", input...)+
				"CREATE TABLE copied WITH ("+r.sink("back")+", create_table = true) AS TABLE awkward;")
			p.succeeds("run", p.path("p.sql"), "--until", "caught-up", "--listen", "off", "--log-level", "error")

			// These keep the form in which they are sent, because the events do not name their types.
			encoded := []string{"bits", "tags", "spot"}
			if c.format == "plain" {
				encoded = append(encoded, "money", "cost", "raw", "due", "wall", "coarse", "clock", "tick", "last_day", "last_wall")
			}
			r.expectLines("SELECT id::text FROM back ORDER BY back.id", r.lines("SELECT id::text FROM awkward ORDER BY awkward.id")...)
			for _, k := range r.columns {
				if slices.Contains(encoded, k.name) || k.array && c.format == "plain" { // such an array is a jsonb
					continue
				}
				typ := k.sqlType()
				if k.name == "verbatim" { // json has no equality
					typ = strings.Replace(typ, "json", "jsonb", 1)
				}
				r.expectLines(fmt.Sprintf("SELECT concat(id, ': ', b.%[1]s) FROM awkward a JOIN back b USING (id) "+
					"WHERE a.%[1]s::%[2]s IS DISTINCT FROM b.%[1]s::%[2]s", k.id(), typ))
			}
		})
	}
}
