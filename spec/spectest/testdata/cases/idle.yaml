pipeline: idle
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: string, at: timestamp}, time: {field: at, lateness: 0s}}
  b: {file: {paths: [b.jsonl]}, decode: json, types: {k: string, at: timestamp}, time: {field: at, lateness: 0s, idle: 1m}}
streams:
  alone: {from: a, steps: [{join: {with: b, kind: anti, on: {k: k}, within: 10m}}, {group_by: [k]}, {aggregate: {n: count()}}]}
  hourly: {from: [a, b], steps: [{window: {tumbling: 1h}}, {group_by: [k]}, {aggregate: {n: count()}}]}
  closed: {from: hourly, steps: [{group_by: [k]}, {aggregate: {n: count()}}]}
tests:
  - name: a silent source holds joins and windows back until it is idle
    batches:
      - records: {a: [{k: x, at: "2025-01-01T10:00:00Z"}, {k: z, at: "2025-01-01T12:00:00Z"}]}
      - idle: [b]
        expect: {states: {alone: [], closed: []}}
      - expect: {states: {alone: [{k: x, n: 1}], closed: [{k: x, n: 1}]}}
      - records: {b: [{k: x, at: "2025-01-01T10:01:00Z"}]}
        expect: {rejected: [{kind: late, source: b}, {kind: late, source: b}]}
