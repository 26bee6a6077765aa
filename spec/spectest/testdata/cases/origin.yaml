pipeline: origin
on_bad_record: skip
dead_letters: {file: {dir: out}}
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: string, v: int, at: timestamp}, time: {field: at, lateness: 0s}}
streams:
  c: {from: a, steps: [{filter: 10 % v >= 0}, {group_by: [k]}, {aggregate: {n: count()}}]}
  passed:
    from: a
    steps:
      - lookup: {state: c, key: k, as: c}
      - repartition: shuffle
      - filter: 10 % v >= 0
      - {filter: 10 % (v - 9) >= 0, on_bad_record: dead_letter}
  hours: {from: passed, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
  visits: {from: passed, steps: [{window: {session: 1m}}, {aggregate: {n: count()}}]}
tests:
  - name: rows that are turned away behind two stages name their records
    batches:
      - records:
          a: [{k: x, v: 1, at: "2025-01-01T12:00:00Z"}]
          a/1: [{k: x, v: 1, at: "2025-01-01T12:00:00Z"}, {k: z, v: 0, at: "2025-01-01T12:00:00Z"}]
        expect:
          rejected:
            - {kind: bad, source: a, partition: 1, offset: 1}
            - {kind: bad, source: a, partition: 1, offset: 1, value: '{"v":0}'}
      - records: {a/1: [{k: x, v: 2, at: "2025-01-01T10:00:00Z"}]}
        expect:
          rejected:
            - {kind: late, source: a, partition: 1, offset: 2, value: '{"v":2}'}
            - {kind: late, source: a, partition: 1, offset: 2, value: '{"v":2}'}
      - records: {a/1: [{k: x, v: 9, at: "2025-01-01T12:00:00Z"}]}
        expect:
          rejected: [{dead: true, source: a, partition: 1, offset: 3, value: '{"v":9}'}]
