pipeline: order
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: string, u: int, v: int}}
  b: {file: {paths: [b.jsonl]}, decode: json, types: {k: string}}
states:
  t: {latest: {from: b, key: k}}
  current: {latest: {from: looked, key: u, fields: [v]}}
streams:
  looked: {from: a, steps: [{lookup: {state: t, key: k, as: c}}]}
  all: {from: looked, steps: [{aggregate: {all: collect(v)}}]}
  threes: {from: looked, steps: [{window: {count: 3}}, {aggregate: {all: collect(v)}}]}
tests:
  - name: rows keep their order behind a lookup
    batches:
      - records:
          a: [{k: p, u: 1, v: 1}, {k: q, u: 1, v: 2}, {k: p, u: 1, v: 3}, {k: r, u: 1, v: 4}]
          a/1: [{k: s, u: 1, v: 5}, {k: q, u: 1, v: 6}]
        expect:
          states:
            all: [{all: [1, 2, 3, 4, 5, 6]}]
            current: [{u: 1, v: 6}]
            threes: [{window_start: 0, window_end: 3, all: [1, 2, 3]}, {window_start: 3, window_end: 6, all: [4, 5, 6]}]
