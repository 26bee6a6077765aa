package yaml_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/engine/enginetest"
)

const timedTable = `
pipeline: p
sources:
  timed: {file: {paths: [timed]}, decode: json, types: {k: string, n: int, at: timestamp}, time: {field: at, lateness: 10s}}
states:
  table: {latest: {from: timed, key: k, remove: n == -1}}
streams:
`

func timed(records ...string) enginetest.Input { return enginetest.Input{"timed": records} }

func TestAChangeToAClosedWindowIsLate(t *testing.T) {
	build := parsed(t, timedTable+`
  minutes: {from: table, steps: [{window: {tumbling: 1m}}, {aggregate: {x: sum(n), y: count()}}]}
  closed: {from: minutes, steps: [{set: {id: '0'}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(),
		timed(timedRecord("a", 1, 0), timedRecord("b", 2, 1), timedRecord("c", 4, 2)),
		timed(timedRecord("a", 8, 0), timedRecord("b", -1, 1), timedRecord("z", 0, 100)),
		timed(timedRecord("a", 8, 0)),  // changes nothing
		timed(timedRecord("a", 16, 0)), // an update
		timed(timedRecord("c", -1, 2)))
	wantCounted(t, r, "closed", "", "", "[0,12,2]", "[0,12,2]", "[0,12,2]")
	got := fmt.Sprintf("%+v", r.Rejected())
	if len(r.RejectedIn(4)) != 1 || len(r.RejectedIn(5)) != 1 || len(r.Rejected()) != 2 || !strings.Contains(got, "removed after its window had closed") {
		t.Errorf("rejected: %s", got)
	}
}

func TestOverAndIntervalJoinsRetract(t *testing.T) {
	build := parsed(t, timedTable+`
  framed: {from: table, steps: [{over: {range: 5s, set: {x: sum(n), y: count()}}}, {set: {id: n}}, `+countRows+`]}
  keyed: {from: table, steps: [{set: {one: '1'}}]}
  pairs: {from: keyed, steps: [{join: {with: keyed, kind: left, on: {one: one}, between: [1s, 5s], as: r}}]}
  joined: {from: pairs, steps: [{set: {id: n, x: r.n, y: '0'}}, `+countRows+`]}
  alone: {from: keyed, steps: [{join: {with: keyed, kind: anti, on: {one: one}, between: [1s, 5s]}}, {set: {id: n, x: '0', y: '0'}}, `+countRows+`]}
  windows: {from: pairs, steps: [{window: {tumbling: 4s}}, {aggregate: {x: count()}, emit: updates}]}
  windowed: {from: windows, steps: [{set: {id: unix_s(window_start) % 60, y: '0'}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(),
		timed(timedRecord("a", 1, 0), timedRecord("b", 2, 5)),
		timed(timedRecord("b", 4, 6)),
		timed(timedRecord("a", -1, 0)))
	wantCounted(t, r, "framed", "[1,1,1] [2,3,2]", "[1,1,1] [4,4,1]", "[4,4,1]")
	wantCounted(t, r, "joined", "[1,2,0] [2,null,0]", "[1,null,0] [4,null,0]", "[4,null,0]")
	wantCounted(t, r, "alone", "[2,0,0]", "[1,0,0] [4,0,0]", "[4,0,0]")
	wantCounted(t, r, "windowed", "[4,1,0] [8,1,0]", "[4,1,0] [8,1,0]", "[8,1,0]")
}

func TestALookupInAnAggregateSuggestsAJoin(t *testing.T) {
	warnings := mustPlan(t, timedTable+`
  sums: {from: table, steps: [{group_by: [n]}, {aggregate: {x: count()}}]}
  found: {from: timed, steps: [{lookup: {state: sums, key: n, as: s}}, {lookup: {state: table, key: k, as: t}}, {aggregate: {x: sum(s.x)}}]}
`).Report.Warnings
	if len(warnings) != 1 || !strings.HasSuffix(warnings[0], "join: {with: sums, kind: left, on: {n: n}, unbounded: true, as: s}") {
		t.Errorf("warnings: %q", warnings)
	}
}

func TestChangeEventsCloseTheWindowsOverTheirTable(t *testing.T) {
	build := parsed(t, `
pipeline: p
sources:
  timed: {file: {paths: [timed]}, decode: debezium, types: {k: string, n: int, at: timestamp}, time: {field: at, lateness: 0s}}
states:
  table: {latest: {from: timed, key: k}}
streams:
  minutes: {from: table, steps: [{window: {tumbling: 1m}}, {aggregate: {x: sum(n), y: count()}}]}
  closed: {from: minutes, steps: [{set: {id: '0'}}, `+countRows+`]}
`)
	lsn := 0
	event := func(op, part, row string) string {
		lsn++
		return fmt.Sprintf(`{"op":%q,"source":{"connector":"postgresql","lsn":%d},%q:%s}`, op, lsn, part, row)
	}
	r := enginetest.Run(t, build(),
		timed(event("c", "after", timedRecord("a", 1, 0)), event("c", "after", timedRecord("b", 2, 1))),
		timed(event("u", "after", timedRecord("a", 4, 0)), event("d", "before", `{"k":"b"}`), event("c", "after", timedRecord("z", 0, 100))),
		timed())
	wantCounted(t, r, "closed", "", "", "[0,4,1]")

	// A snapshot is in the order of the keys, so its rows make no other row late.
	r = enginetest.Run(t, build(), timed(event("r", "after", timedRecord("a", 1, 600))), timed(event("r", "after", timedRecord("b", 2, 0))),
		timed(event("c", "after", timedRecord("z", 0, 100))), timed())
	wantCounted(t, r, "closed", "", "", "", "[0,2,1]")
}

func TestAnIntervalJoinTakesACondition(t *testing.T) {
	const join = "with: timed, on: {k: k}, within: 5s, as: r, where: r.n > n"
	build := parsed(t, timedTable+`
  left: {from: timed, steps: [{join: {kind: left, `+join+`}}, {set: {id: n, x: r.n, y: '0'}}, `+countRows+`]}
  anti: {from: timed, steps: [{join: {kind: anti, `+join+`}}, {set: {id: n, x: '0', y: '0'}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(), timed(timedRecord("a", 2, 0), timedRecord("a", 1, 0), timedRecord("a", 4, 0)),
		timed(timedRecord("a", 3, 5), timedRecord("z", 0, 100)), timed())
	if left, anti := strings.Join(countedRows(r, "left"), " "), strings.Join(countedRows(r, "anti"), " "); anti != "[4,0,0]" ||
		left != "[1,2,0] [1,3,0] [1,4,0] [2,3,0] [2,4,0] [3,4,0] [4,null,0]" {
		t.Errorf("left %s, anti %s", left, anti)
	}
}
