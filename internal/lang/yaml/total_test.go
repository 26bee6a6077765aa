package yaml_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine/enginetest"
)

const plainHead = `
pipeline: p
sources:
  plain: {file: {paths: [plain]}, decode: json, types: {k: string, n: int}}
states:
  table: {latest: {from: plain, key: k, remove: n == -1}}
`

func plain(records ...string) enginetest.Input { return enginetest.Input{"plain": records} }

func wantOutput(t *testing.T, r *enginetest.Result, sink string, byTxid ...string) {
	t.Helper()
	for i, want := range byTxid {
		var got []string
		for _, record := range r.Output(sink, batch.Txid(i+1)) {
			got = append(got, string(record.Value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("sink %s, txid %d: got %q, want %q", sink, i+1, got, want)
		}
	}
}

func TestWhichConsumersGetATotalWithoutRows(t *testing.T) {
	const total = "{filter: n > 1}, {aggregate: {id: count_if(n > 5), x: sum(n > 5 ? n : nil)}}"
	build := parsed(t, plainHead+`
streams:
  current: {from: table, steps: [`+total+`]}
  ever: {from: plain, steps: [`+total+`]}
  currently: {from: current, steps: [{repartition: global}, {set: {y: '0'}}, `+countRows+`]}
  moved: {from: current, steps: [{repartition: global}, {set: {x: x ?? 0}}]}
  always: {from: ever, steps: [{set: {y: '0'}}, `+countRows+`]}
sinks:
  a: {from: current, changes: new_values, file: {dir: a}, fields: [id]}
  b: {from: ever, file: {dir: b}, fields: [id]}
  c: {from: current, file: {dir: c}, fields: [x]}
  d: {from: moved, file: {dir: d}, fields: [x]}
`)
	r := enginetest.Run(t, build(),
		plain(plainRecord("a", 1)), plain(plainRecord("a", 2)), plain(plainRecord("a", 7)), plain(plainRecord("a", -1)), plain(plainRecord("b", 0)))
	wantCounted(t, r, "currently", "[0,null,0]", "[0,null,0]", "[1,7,0]", "[0,null,0]", "[0,null,0]")
	wantCounted(t, r, "always", "[0,null,0]", "[0,null,0]", "[1,7,0]", "[1,7,0]", "[1,7,0]")
	wantOutput(t, r, "a", "", `{"id":0}`, `{"id":1}`, "", "")
	wantOutput(t, r, "b", "", `{"id":0}`, `{"id":1}`, "", "")
	wantOutput(t, r, "c", `{"x":null}`, `{"x":null}`, `{"x":7}`, `{"x":null}`, "")
	wantOutput(t, r, "d", `{"x":0}`, `{"x":0}`, `{"x":7}`, `{"x":0}`, "")
}

// Release 7c4376b5 had no such row, so this pipeline ran with it.
func TestAStepThatFailsOnATotalWithoutRowsDropsIt(t *testing.T) {
	build := parsed(t, plainHead+`
streams:
  total: {from: table, steps: [{filter: n > 1}, {aggregate: {total: sum(n)}}]}
  s: {from: total, steps: [{set: {x: "quo(total, 2, 0)"}}]}
sinks:
  out: {from: s, file: {dir: out}, changes: {op: op}, fields: [op, x]}
`)
	r := enginetest.Run(t, build(), plain(plainRecord("a", 1)), plain(plainRecord("a", 8)), plain(plainRecord("a", -1)))
	wantOutput(t, r, "out", "", `{"op":"insert","x":"4"}`, `{"op":"delete","x":"4"}`)
}

func TestMovingFramesHaveEveryFunction(t *testing.T) {
	build := parsed(t, ttlHead[:strings.Index(ttlHead, "  plain:")]+`
streams:
  s: {from: timed, steps: [{over: {rows: 2, set: {id: first(n), all: collect(n), y: approx_count_distinct(k)}}}, {set: {x: "all[len(all) - 1]"}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(),
		enginetest.Input{"timed": {timedRecord("a", 9, 100), timedRecord("b", 5, 102), timedRecord("a", 7, 101), timedRecord("a", 0, 200)}},
		enginetest.Input{})
	wantCounted(t, r, "s", "", "[7,5,2] [9,7,1] [9,9,1]")
}
