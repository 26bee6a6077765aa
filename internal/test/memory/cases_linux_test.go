//go:build !race

package memory

import (
	"fmt"
	"strings"
	"testing"
)

const pairSources = `
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: int, x: int, pad: string}}
  b: {file: {paths: [b.jsonl]}, decode: json, types: {k: int, y: int}}
`

// pairs gives each side of a join n rows with one key. Those of b are left for the next run.
func (p *pipeline) pairs(n int) {
	p.add("a.jsonl", n, func(i int) string { return fmt.Sprintf(`{"k":1,"x":%d,"pad":%q}`, i, p.pad) })
	p.add("b.jsonl", 0, nil)
	p.run()
	p.add("b.jsonl", n, func(i int) string { return fmt.Sprintf(`{"k":1,"y":%d}`, i) })
}

func TestOneChangedRowThatManyFactsJoin(t *testing.T) {
	p := newPipeline(t, `
sources:
  dim_events: {file: {paths: [dims.jsonl]}, decode: json, types: {id: int, x: int, pad: string}}
  fact_events: {file: {paths: [facts.jsonl]}, decode: json, types: {y: int, dim: int}}
states:
  dims: {latest: {from: dim_events, key: id}}
  facts: {latest: {from: fact_events, key: y}}
streams:
  joined:
    from: facts
    steps:
      - join: {with: dims, on: {dim: id}, unbounded: true, as: d}
      - set: {x: d.x, pad: d.pad}
  by_fact: {from: joined, steps: [{group_by: [y, pad]}, {aggregate: {x: sum(x)}}]}
  total: {from: by_fact, steps: [{aggregate: {n: count(), x: sum(x)}}]}
sinks:
  out: {from: joined, file: {dir: out}, changes: {op: op}, fields: [op, x, y, pad]}
`)
	n := p.size(1_000_000, 4000)
	dim := func(x int) {
		p.add("dims.jsonl", 1, func(int) string { return fmt.Sprintf(`{"id":1,"x":%d,"pad":%q}`, x, p.pad) })
	}
	dim(2)
	p.add("facts.jsonl", n, func(i int) string { return fmt.Sprintf(`{"y":%d,"dim":1}`, i) })
	p.run()
	dim(3)
	p.killWhileSpilling()
	p.spills()
	p.has("total", fmt.Sprintf("%d,%d", n, 3*n))
	p.sent(3*n, (2+2+3)*n)
	p.replays()
}

// One block of rows, each with the value of the wide row, would be larger than the cap.
func TestOneWideRowThatManyFactsMatch(t *testing.T) {
	for name, c := range map[string]struct{ table, step, changes string }{
		"join":   {"latest: {from: dim_events, key: id}", "join: {with: dims, on: {dim: id}, unbounded: true, as: d}", ", changes: new_values"},
		"lookup": {"latest: {from: dim_events, key: id}", "lookup: {state: dims, key: dim, as: d}", ""},
		"static": {"static: {file: {paths: [dims.jsonl]}, decode: json, types: {id: int, x: int, pad: string}, key: id}", "lookup: {state: dims, key: dim, as: d}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPipeline(t, `
sources:
  dim_events: {file: {paths: [dims.jsonl]}, decode: json, types: {id: int, x: int, pad: string}}
  facts: {file: {paths: [facts.jsonl]}, decode: json, types: {y: int, dim: int}}
states:
  dims: {`+c.table+`}
streams:
  dim_count: {from: dim_events, steps: [{aggregate: {n: count()}}]}
  joined: {from: facts, steps: [{`+c.step+`}, {set: {x: d.x, pad: d.pad}}]}
sinks:
  out: {from: joined, file: {dir: out}, fields: [x, y, pad]`+c.changes+`}
`)
			const n = 2000
			p.add("dims.jsonl", 1, func(int) string { return fmt.Sprintf(`{"id":1,"x":2,"pad":%q}`, strings.Repeat("p", 160_000)) })
			p.add("facts.jsonl", 0, nil)
			p.run()
			p.add("facts.jsonl", n, func(i int) string { return fmt.Sprintf(`{"y":%d,"dim":1}`, i) })
			p.spills()
			p.sent(n, 2*n)
		})
	}
}

func TestTableWithTTLAfterAJoin(t *testing.T) {
	p := newPipeline(t, pairSources+`
states:
  by_pair: {latest: {from: joined, key: pair, ttl: 30d, ttl_by: batch}}
streams:
  joined:
    from: a
    steps: [{join: {with: b, on: {k: k}, unbounded: true, as: b}}, {set: {pair: x * 10000 + b.y - b.y % 2, y: b.y}}, {keep: [pair, y, pad]}]
  total: {from: by_pair, steps: [{aggregate: {n: count(), odd: sum(y % 2), pad: sum(len(pad))}}]}
`)
	n := p.size(1500, 170)
	p.pairs(n)
	p.spills()
	p.has("total", fmt.Sprintf("%d,%[1]d,%d", n*n/2, n*n/2*len(p.pad)))
	p.replays()
}

func TestLeftJoinOfOneKey(t *testing.T) {
	p := newPipeline(t, pairSources+`
streams:
  joined: {from: a, steps: [{join: {with: b, on: {k: k}, kind: left, unbounded: true, as: b}}, {set: {y: b.y}}]}
sinks:
  out: {from: joined, file: {dir: out}, changes: {op: op}, fields: [op, x, y, pad]}
`)
	n := p.size(1500, 100)
	p.pairs(n)
	p.spills()
	p.sent((n+2)*n, (n+2)*sumBelow(n)) // each row of a is first inserted without a match, and then deleted
	p.replays()
}

func TestInnerJoinOfOneKey(t *testing.T) {
	p := newPipeline(t, pairSources+`
streams:
  joined: {from: a, steps: [{join: {with: b, on: {k: k}, unbounded: true, as: b}}, {set: {y: b.y}}]}
sinks:
  out: {from: joined, file: {dir: out}, fields: [x, y, pad]}
`)
	n := p.size(2500, 100)
	p.pairs(n)
	p.spills()
	p.sent(n*n, n*sumBelow(n))
	p.replays()
}

// Each row is in a window for each second of an hour, and the drain closes all of them in one batch.
func TestWindowsThatStartEverySecond(t *testing.T) {
	for name, x := range map[string]string{"exact": "sum(v)", "floats": "sum(v * 1.0)", "lists": "sum(v), all: collect(pad)"} {
		t.Run(name, func(t *testing.T) {
			p := newPipeline(t, `
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: int, v: int, pad: string, at: timestamp_s}, time: {field: at, lateness: 0s}}
streams:
  windows: {from: a, steps: [{window: {sliding: 1h, every: 1s}}, {group_by: [k]}, {aggregate: {x: `+x+`}}]}
sinks:
  out: {from: windows, file: {dir: out}}
`)
			n := p.size(500, 20)
			p.add("a.jsonl", n, func(i int) string { return fmt.Sprintf(`{"k":%d,"v":%[1]d,"pad":"pad","at":%d}`, i, 1_700_000_000+i) })
			p.spills("--drain")
			p.sent(3600*n, 3600*sumBelow(n))
			p.replays()
		})
	}
}

func TestTruncate(t *testing.T) {
	p := newPipeline(t, `
sources:
  events: {file: {paths: [a.jsonl]}, decode: debezium, types: {x: int, pad: string}}
states:
  rows: {latest: {from: events, key: x}}
streams:
  total: {from: rows, steps: [{aggregate: {n: count()}}]}
sinks:
  out: {from: rows, file: {dir: out}, changes: {op: op}, fields: [op, x, pad]}
`)
	n, lsn := p.size(1_000_000, 8000), 0
	event := func(op string, x int) string {
		lsn++
		after := fmt.Sprintf(`{"x":%d,"pad":%q}`, x, p.pad)
		if op == "t" {
			after = "null"
		}
		return fmt.Sprintf(`{"op":%q,"before":null,"after":%s,"source":{"lsn":%d}}`, op, after, lsn)
	}
	p.add("a.jsonl", n, func(i int) string { return event("c", i) })
	p.run()
	p.add("a.jsonl", 2, func(i int) string { return event([]string{"t", "c"}[i], n) })
	p.spills()
	p.has("total", "1")
	p.sent(2*n+1, 2*sumBelow(n)+n)
	p.replays()
}

// A retraction rejects each row again. Nothing reports that, so it must not count towards the rejected rows of the batch.
func TestTruncateOfRowsThatAStepHasRejected(t *testing.T) {
	p := newPipeline(t, `
sources:
  events: {file: {paths: [a.jsonl]}, decode: debezium, types: {x: int, zero: int}, on_bad_record: skip}
states:
  rows: {latest: {from: events, key: x}}
streams:
  total: {from: rows, steps: [{set: {y: x % zero}}, {aggregate: {n: count(), y: sum(y)}}]}
`)
	n := p.limit / 1000
	p.add("a.jsonl", n, func(i int) string {
		return fmt.Sprintf(`{"op":"c","before":null,"after":{"x":%d,"zero":0},"source":{"lsn":%d}}`, i, i+1)
	})
	p.run()
	p.add("a.jsonl", 2, func(i int) string {
		return fmt.Sprintf(`{"op":%q,"before":null,"after":%s,"source":{"lsn":%d}}`,
			[]string{"t", "c"}[i], []string{"null", `{"x":7,"zero":4}`}[i], n+1+i)
	})
	p.run()
	p.has("total", "1,3")
}

// The rows that are looked up, and the state that they are looked up in, both come from the same batch.
func TestLookups(t *testing.T) {
	p := newPipeline(t, pairSources+`
states:
  by_pair: {latest: {from: joined, key: pair}}
streams:
  joined:
    from: a
    steps: [{join: {with: b, on: {k: k}, unbounded: true, as: b}}, {set: {pair: x * 10000 + b.y}}, {keep: [pair, x, pad]}]
  found:
    from: joined
    steps: [{lookup: {state: by_pair, key: pair, as: l}}, {aggregate: {n: count_if(l.pad == pad), x: sum(l.x)}}]
`)
	n := p.size(1200, 70)
	p.pairs(n)
	p.spills()
	p.has("found", fmt.Sprintf("%d,%d", n*n, n*sumBelow(n)))
	p.replays()
}

// All results of the join are changes of the one key of a top-N, and of an aggregate that keeps every value.
func TestOneKeyWithMoreChangesThanFit(t *testing.T) {
	p := newPipeline(t, pairSources+`
streams:
  joined:
    from: a
    steps: [{join: {with: b, on: {k: k}, kind: left, unbounded: true, as: b}}, {set: {pair: x * 10000 + b.y}}]
  extremes: {from: joined, steps: [{aggregate: {n: count(), least: min(pair), most: max(pair)}}]}
  best:
    from: joined
    steps: [{top_n: {rows: 3, by: [pair desc]}}, {aggregate: {pairs: sum(pair), pad: sum(len(pad))}}]
`)
	n := p.size(1500, 100)
	p.pairs(n)
	p.spills()
	last := (n - 1) * 10001
	p.has("extremes", fmt.Sprintf("%d,0,%d", n*n, last))
	p.has("best", fmt.Sprintf("%d,%d", 3*last-3, 3*len(p.pad)))
	p.replays()
}

func TestSessionsThatEndTogether(t *testing.T) {
	p := newPipeline(t, `
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: string, v: int, at: timestamp_s}, time: {field: at, lateness: 0s}}
streams:
  sessions: {from: a, steps: [{window: {session: 24h}}, {group_by: [k]}, {aggregate: {x: sum(v)}}]}
sinks:
  out: {from: sessions, file: {dir: out}}
`)
	n := p.size(1_000_000, 9000)
	p.add("a.jsonl", n, func(i int) string {
		return fmt.Sprintf(`{"k":"%d%s","v":%[1]d,"at":%[3]d}`, i, p.pad, 1_700_000_000+i/1000)
	})
	p.spills("--drain")
	p.sent(n, sumBelow(n))
	p.replays()
}

func TestElementsThatCarryAWideField(t *testing.T) {
	p := newPipeline(t, `
sources:
  in: {file: {paths: [in.jsonl]}, decode: json, types: {pad: string}}
streams:
  each: {from: in, steps: [{flat_map: {x: all}}]}
sinks:
  out: {from: each, file: {dir: out}, fields: [x, pad]}
`)
	const records, elements = 32, 2000
	line := fmt.Sprintf(`{"all":[%s1],"pad":%q}`, strings.Repeat("1,", elements-1), strings.Repeat("p", 4000))
	p.add("in.jsonl", records, func(int) string { return line })
	p.spills()
	p.sent(records*elements, records*elements)
}

func TestNarrowRowsThatWideOnesReplace(t *testing.T) {
	p := newPipeline(t, `
sources:
  facts: {file: {paths: [facts.jsonl]}, decode: json, types: {id: int, dim: int}}
states:
  dims: {static: {file: {paths: [dims.jsonl]}, decode: json, types: {id: int, pad: string}, key: id}}
  rows: {latest: {from: wide, key: id}}
streams:
  wide: {from: facts, steps: [{lookup: {state: dims, key: dim, as: d}}, {set: {pad: d.pad}}, {keep: [id, pad]}]}
  total: {from: rows, steps: [{aggregate: {bytes: sum(len(pad))}}]}
`)
	const n, width = 2000, 160_000
	p.add("dims.jsonl", 2, func(i int) string { return fmt.Sprintf(`{"id":%d,"pad":%q}`, i, strings.Repeat("p", i*width)) })
	p.add("facts.jsonl", 2*n, func(i int) string { return fmt.Sprintf(`{"id":%d,"dim":%d}`, i%n, i/n) })
	p.spills()
	p.has("total", fmt.Sprint(n*width))
}

func TestRemedyForBatchTooLargeInAStaticTable(t *testing.T) {
	p := newPipeline(t, `
sources:
  facts: {file: {paths: [facts.jsonl]}, decode: json, types: {dim: int}}
states:
  dims: {static: {file: {paths: [dims.jsonl]}, decode: json, types: {id: int, pad: string}, key: id}}
streams:
  total: {from: facts, steps: [{lookup: {state: dims, key: dim, as: d}}, {aggregate: {bytes: sum(len(d.pad))}}]}
`)
	const width = 10_000
	p.add("dims.jsonl", p.limit/4/width, func(i int) string { return fmt.Sprintf(`{"id":%d,"pad":%q}`, i, strings.Repeat("p", width)) })
	p.add("facts.jsonl", 3, func(i int) string { return fmt.Sprintf(`{"dim":%d}`, i) })
	low := p.limit
	refused := func() {
		t.Helper()
		log, err := p.command("run", runArgs...)
		if err == nil || !strings.Contains(log, "static table dims") || !strings.Contains(log, "raise memory_limit") {
			t.Fatalf("%v:\n%s", err, log)
		}
	}
	refused()
	p.setLimit(2 * low)
	p.run()
	p.has("total", fmt.Sprint(3*width))
	p.setLimit(low)
	refused() // instead of using the stored copy
}

// The list of one key cannot be built in pieces.
func TestRemedyForBatchTooLargeInOneKey(t *testing.T) {
	p := newPipeline(t, pairSources+`
streams:
  joined: {from: a, steps: [{join: {with: b, on: {k: k}, unbounded: true, as: b}}]}
  lists: {from: joined, steps: [{aggregate: {all: collect(pad)}}]}
  total: {from: joined, steps: [{aggregate: {n: count()}}]}
`)
	n := p.size(2000, 70)
	p.pairs(n)
	log, err := p.command("run", runArgs...)
	if err == nil || !strings.Contains(log, "stream lists") || !strings.Contains(log, "raise memory_limit") {
		t.Fatalf("%v:\n%s", err, log)
	}
	p.setLimit(8 * p.limit)
	p.run()
	p.has("total", fmt.Sprint(n*n))
}

// The rows that have a rank are one value.
func TestRemedyForBatchTooLargeInATopN(t *testing.T) {
	p := newPipeline(t, pairSources+`
streams:
  best: {from: a, steps: [{top_n: {rows: 10000, by: [x]}}, {aggregate: {n: count(), pad: max(len(pad))}}]}
  other: {from: b, steps: [{aggregate: {n: count()}}]}
`)
	pad := strings.Repeat("p", 30_000)
	n := p.limit / 8 / len(pad)
	p.add("a.jsonl", n, func(i int) string { return fmt.Sprintf(`{"k":1,"x":%d,"pad":%q}`, i, pad) })
	p.add("b.jsonl", 0, nil)
	log, err := p.command("run", runArgs...)
	if err == nil || !strings.Contains(log, "stream best") || !strings.Contains(log, "raise memory_limit, or keep fewer") {
		t.Fatalf("%v:\n%s", err, log[max(len(log)-4000, 0):])
	}
	p.setLimit(4 * p.limit)
	p.run()
	p.has("best", fmt.Sprintf("%d,%d", n, len(pad)))
}

// No batch reads the list, and each adds little to it.
func TestRemedyForBatchTooLargeInAGrowingList(t *testing.T) {
	for name, steps := range map[string]string{
		"operands": "{aggregate: {all: collect(pad)}}",
		"floats":   "{aggregate: {all: collect(pad), x: sum(k * 1.0)}}",
		"session":  "{window: {session: 24h}}, {group_by: [k]}, {aggregate: {all: collect(pad)}}",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPipeline(t, `
batch: {max_records: 200}
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: int, pad: string, at: timestamp_s}, time: {field: at, lateness: 0s}}
streams:
  lists: {from: a, steps: [`+steps+`]}
  total: {from: a, steps: [{aggregate: {n: count()}}]}
`)
			pad := strings.Repeat("p", 2000)
			n := p.limit / 5 / len(pad)
			p.add("a.jsonl", n, func(int) string { return fmt.Sprintf(`{"k":1,"pad":%q,"at":1700000000}`, pad) })
			log, err := p.command("run", runArgs...)
			if err == nil || !strings.Contains(log, "grown over many batches") || !strings.Contains(log, "raise memory_limit") {
				t.Fatalf("%v:\n%s", err, log[max(len(log)-4000, 0):])
			}
			p.setLimit(4 * p.limit)
			p.run()
			p.has("total", fmt.Sprint(n))
		})
	}
}

func sumBelow(n int) int { return n * (n - 1) / 2 }
