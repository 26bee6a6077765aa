package yaml_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// onServer returns the source of an event of the table documents, in a transaction of its own.
func onServer(name string, lsn, time int) string {
	return fmt.Sprintf(`"name":%q,"db":"shop","table":"documents",%s`, name, postgresAt(lsn-1, lsn, time))
}

// readOn returns a row of a snapshot.
func readOn(name string, id int, mark string, lsn, time int) string {
	return eventAt("r", id, "read", fmt.Sprintf(
		`"name":%q,"db":"shop","table":"documents","snapshot":%q,"sequence":"[null,\"%d\"]","lsn":%[3]d,"ts_ms":%d`,
		name, mark, lsn, time))
}

// frontEndsWith returns the frontEnds with a format in Go, and with the same settings in YAML.
func frontEndsWith(t *testing.T, format debezium.Format[document], settings string) map[string]frontEnd {
	all := frontEnds(t)
	inYAML := strings.Replace(documentsYAML, "debezium", "{debezium: {"+settings+"}}", 1)
	return map[string]frontEnd{
		"go":   {func() *engine.Pipeline { return documentsIn(format) }, all["go"].read},
		"yaml": {parsed(t, inYAML), all["yaml"].read},
	}
}

// expectStop checks that the error of a run contains a text.
func (f frontEnd) expectStop(t *testing.T, name, want string, records ...string) {
	t.Helper()
	if got := f.bodies(t, oneByOne("events", records...)...); !strings.Contains(got, want) {
		t.Errorf("%s: the result is %s, want an error with %q", name, got, want)
	}
}

func TestServersHaveTheirOwnLogs(t *testing.T) {
	const unchanged = "__debezium_unavailable_value"
	keyChange := batch.Header{Key: "__debezium.newkey", Value: []byte("{}")}
	moving := func(server string, id int) []string {
		return []string{
			eventAt("c", id, server, onServer(server, 10, 1)),
			eventAt("d", id, server, onServer(server, 20, 2), keyChange),
			eventAt("c", id+10, unchanged, onServer(server, 20, 2), keyChange),
		}
	}
	for name, tc := range map[string]struct {
		east, west []string
		want       string
	}{
		"a truncate": {
			[]string{readOn("east", 1, "last", 10, 1), eventAt("c", 3, "e", onServer("east", 20, 9))},
			[]string{readOn("west", 2, "last", 70, 2), eventAt("t", 0, "", onServer("west", 80, 3))},
			"map[1:read 3:e]",
		},
		"a new log on one server, and a repetition on the other": {
			[]string{eventAt("c", 1, "a", onServer("east", 50, 1)), eventAt("u", 1, "b", onServer("east", 10, 5))},
			[]string{eventAt("t", 0, "", onServer("west", 80, 4)), eventAt("c", 2, "w", onServer("west", 70, 3))},
			"map[1:b]",
		},
		"key changes with the same LSN": {moving("east", 1), moving("west", 2), "map[11:east 12:west]"},
		"a renamed connector": {
			[]string{eventAt("c", 1, "a", onServer("old", 10, 1)), eventAt("u", 1, "b", onServer("old", 20, 2))},
			[]string{eventAt("u", 1, "c", onServer("new", 30, 3)), eventAt("u", 1, "d", onServer("new", 40, 4))},
			"map[1:d]",
		},
	} {
		var alternating []string
		for i := range tc.east {
			alternating = append(alternating, tc.west[i], tc.east[i])
		}
		for order, in := range map[string][]enginetest.Input{
			"one batch":     {{"events/0": tc.east, "events/1": tc.west}},
			"west first":    {{"events/1": tc.west}, {"events/0": tc.east}},
			"one partition": oneByOne("events", alternating...),
		} {
			format := debezium.JSON[document]().SharedKeys().AcceptRisks("new_log")
			for front, f := range frontEndsWith(t, format, "shared_keys: true, accept_risks: [new_log]") {
				if got := f.bodies(t, in...); got != tc.want {
					t.Errorf("%s in %s, %s: %s, want %s", name, front, order, got, tc.want)
				}
			}
		}
	}
}

func TestWarningsOfServersAndSnapshots(t *testing.T) {
	const again = "belongs to a new snapshot"
	first := []string{readOn("east", 1, "first", 10, 1), readOn("east", 2, "last", 10, 2)}
	insert := eventAt("c", 3, "read", onServer("east", 20, 3))
	incremental := func(id, lsn int) string {
		return eventAt("r", id, "read", `"snapshot":"incremental",`+onServer("east", lsn, lsn))
	}
	for name, tc := range map[string]struct {
		events []string
		want   string
	}{
		"a first snapshot":                         {append(first[:2:2], insert), ""},
		"that is delivered twice":                  {slices.Concat(first, first), ""},
		"and one of another server":                {append(first[:2:2], readOn("west", 7, "last", 90, 9)), ""},
		"a first incremental snapshot":             {[]string{insert, incremental(3, 30), incremental(4, 40)}, ""},
		"a second snapshot with the same position": {append(first[:2:2], readOn("east", 1, "last", 10, 9)), ""},
		"that is incremental":                      {append(first[:2:2], incremental(1, 30)), again},
	} {
		for front, f := range frontEnds(t) {
			expectWarning(t, name+" in "+front, f.build(), tc.want, tc.events...)
		}
	}
	const lacks, shared = "lacks the key", "overwrite each other"
	for name, tc := range map[string]struct {
		events []string
		want   string
	}{
		"a second snapshot":                    {append(first[:2:2], readOn("east", 1, "last", 90, 9)), lacks},
		"with none of the stored keys":         {append(first[:2:2], readOn("east", 7, "last", 90, 9)), lacks},
		"a snapshot after nothing but changes": {[]string{insert, readOn("east", 7, "last", 90, 9)}, lacks},
		"a second snapshot without marks":      {append(first[:2:2], eventAt("r", 1, "read", onServer("east", 90, 9))), "lacks the marks"},
		"a second snapshot without log positions": {
			[]string{eventAt("r", 1, "read", `"table":"documents","ts_ms":1`), eventAt("r", 1, "read", `"table":"documents","ts_ms":9`)},
			"lacks the log position",
		},
		"one key on two servers": {[]string{insert, eventAt("c", 3, "w", onServer("west", 5, 4))}, shared},
		"one key in two databases with one name and topic": {
			[]string{insert, eventAt("c", 3, "w", strings.Replace(onServer("east", 5, 4), "shop", "shop2", 1))}, shared,
		},
		"a row that moves to another server": {
			[]string{insert, eventAt("d", 3, "read", onServer("east", 30, 4)), eventAt("c", 3, "w", onServer("west", 5, 5))},
			shared,
		},
	} {
		for front, f := range frontEnds(t) {
			f.expectStop(t, name+" in "+front, tc.want, tc.events...)
		}
	}
	format := debezium.JSON[document]()
	for want, fronts := range map[string]map[string]frontEnd{
		"map[1:read 2:read 7:read]": frontEndsWith(t, format.PartialSnapshots(), "snapshots: partial"),
		"map[7:read]":               frontEndsWith(t, format.WholeSnapshots(), "snapshots: whole"),
	} {
		for front, f := range fronts {
			if got := f.bodies(t, enginetest.Input{"events": append(first[:2:2], readOn("east", 7, "last", 90, 9))}); got != want {
				t.Errorf("%s: after a second snapshot the table is %s, want %s", front, got, want)
			}
		}
	}
	for front, f := range frontEnds(t) {
		if got := warningsOf(t, f.build(), enginetest.Input{"events/0": {insert}, "events/1": first}); got != "" {
			t.Errorf("%s: the warnings of a change that overtakes the first snapshot are %q", front, got)
		}
	}
}

func TestServersGainAColumnAtDifferentTimes(t *testing.T) {
	with := eventAt("c", 1, "a", onServer("east", 10, 1))
	without := func(server string) string {
		return `{"op":"c","after":{"id":2,"owner":"o"},"source":{` + onServer(server, 20, 2) + `}}`
	}
	build := parsed(t, documentsYAML)
	expectWarning(t, "another server", build(), "", with, without("west"))
	frontEnds(t)["yaml"].expectStop(t, "the same server", "lacks the column body", with, without("east"))
}

func TestTruncateAfterANewTopicPrefix(t *testing.T) {
	insert := `{"op":"c","after":{"id":1,"c":"a"},"source":{` + onServer("old", 10, 1) + `}}`
	truncate := `{"op":"t","source":{` + onServer("new", 20, 2) + `}}`
	format := debezium.JSON[rowWithC[string]]()
	for _, events := range [][]string{{insert, truncate}, {truncate, insert}} {
		for front, p := range tableOfC(t, format.Shards(), "one_server: false", "string", "text") {
			expectWarning(t, front, p, "has left the rows of other servers", events...)
		}
		for front, p := range tableOfC(t, format.OneServer(), "one_server: true", "string", "text") {
			expectWarning(t, front+" with one server", p, "", events...)
		}
		f := frontEnds(t)["yaml"]
		f.build = parsed(t, strings.Replace(documentsYAML, "debezium", "{debezium: {one_server: true}}", 1))
		if got := f.bodies(t, oneByOne("events", events...)...); got != "map[]" {
			t.Errorf("with one server, the table is %s", got)
		}
	}
}
