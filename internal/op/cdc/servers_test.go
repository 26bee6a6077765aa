package cdc

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

const east, west = 1, 2

// on returns an event as a declared shard sends it to its own partition.
func on(server int32, e Event) Event {
	e.Position.Log = int64(server)
	e.Origin.Partition.Number = server
	e.Shards = true
	return e
}

func (x *store) takeWarning(text string) {
	x.t.Helper()
	if !slices.ContainsFunc(x.warnings, func(w plan.Warning) bool { return strings.Contains(w.Text, text) }) {
		x.t.Errorf("the warnings are %+v, want %q", x.warnings, text)
	}
	x.warnings = nil
}

func TestServersOfSemanticsVersion5(t *testing.T) {
	x := newStore(t)
	x.withoutServers = true
	x.apply(on(east, change(debezium.OpInsert, 1, 2, "a", "1")), on(west, change(debezium.OpTruncate, 3, 4, "", "")))
	x.expect("map[]")
	insert := on(west, change(debezium.OpInsert, 5, 6, "b", "1"))
	x.apply(insert, on(west, change(debezium.OpUpdate, 7, 8, "b", "2")))

	x.withoutServers = false
	x.apply(insert, on(east, change(debezium.OpInsert, 9, 10, "c", "1")))
	x.expect("map[b:2 c:1]")
	x.takeWarning("an earlier release has taken for one")
	x.apply(on(west, change(debezium.OpTruncate, 11, 12, "", "")))
	x.expect("map[c:1]")
	x.takeWarning("stored without their server")
}

func TestKeyChangeAcrossTheUpgradeToServers(t *testing.T) {
	row := string(value.AppendBinary(nil, value.StringOf("large")))
	remove := on(east, change(debezium.OpDelete, 3, 4, "a", ""))
	remove.KeyChange = true
	insert := on(east, change(debezium.OpInsert, 3, 4, "b", string(value.AppendBinary(nil, value.NullValue()))))
	insert.KeyChange = true
	insert.Unchanged = []int{0}
	for _, halves := range [][2]Event{{remove, insert}, {insert, remove}} {
		x := newStore(t)
		x.withoutServers = true
		x.apply(on(east, change(debezium.OpInsert, 1, 2, "a", row)), halves[0])
		x.withoutServers = false
		x.apply(halves[1])
		x.expect("map[b:" + row + "]")
	}
}

func TestTrimmedTopicsWithOneServerName(t *testing.T) {
	x := newStore(t)
	for _, topic := range []string{"east", "west"} {
		e := change(debezium.OpInsert, 1, 2, topic, "1")
		e.Position = e.Position.Basic()
		e.Origin.Partition.Topic = topic
		e.Origin.Offset = 100
		x.apply(on(east, e))
	}
	x.takeWarning("tells the events of east and west apart")
}

func TestTheErrorOfASharedKeyNamesBothOrigins(t *testing.T) {
	insert := func(server int32, topic, table string) Event {
		e := on(server, change(debezium.OpInsert, 1, 2, "a", "1"))
		e.Table = table
		e.Origin.Partition.Topic = topic
		return e
	}
	first := insert(east, "east.orders", "orders")
	for _, second := range []Event{insert(west, "west.orders", "orders"), insert(east, "east.archive", "archive")} {
		for _, batches := range [][][]Event{{{first, second}}, {{first}, {second}}} {
			x := newStore(t)
			x.stopped = new([]error)
			for _, events := range batches {
				x.apply(events...)
			}
			want := "from table orders in east.orders, and from table " + second.Table
			if got := fmt.Sprint(*x.stopped); !strings.Contains(got, want) || !strings.Contains(got, second.Origin.Partition.Topic) {
				t.Errorf("the errors are %s, want %q", got, want)
			}
		}
	}
	const withoutLog = "table orders on the server that changed it at 1970-01-01T00:00:00.005Z"
	if got := new(origins).describe(first.Table, first.Position); got != withoutLog {
		t.Errorf("without the log, the origin is %q", got)
	}
}
