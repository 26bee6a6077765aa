pipeline: sessions
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: string}}
streams:
  visits: {from: a, steps: [{window: {session: 2s, by: batch}}, {group_by: [k]}, {aggregate: {n: count()}}]}
  closed: {from: visits, steps: [{group_by: [k]}, {aggregate: {sizes: collect(n)}}]}
tests:
  - name: a session ends when batches have brought nothing for the gap
    batches:
      - records: {a: [{k: x}, {k: z}]}
      - records: {a: [{k: x}]}
      - expect: {states: {closed: [{k: z, sizes: [1]}]}}
      - records: {a: [{k: x}]}
        expect: {states: {closed: [{k: x, sizes: [2]}, {k: z, sizes: [1]}]}}
