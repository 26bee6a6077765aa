pipeline: undeclared
sources:
  a: {file: {paths: [a.jsonl]}, decode: json, types: {k: string}}
  b: {file: {paths: [b.jsonl]}, decode: json, types: {k: string}}
states:
  t: {latest: {from: b, key: k}}
streams:
  joined: {from: a, steps: [{join: {with: b, on: {k: k}, per_batch: true, as: p}}]}
  grouped: {from: joined, steps: [{group_by: [p.g]}, {aggregate: {n: count()}}]}
  kept: {from: joined, steps: [{keep: [p.kept]}, {aggregate: {n: count()}}]}
  sorted: {from: joined, steps: [{sort: [p.s desc]}, {aggregate: {all: collect(k)}}]}
  once: {from: joined, steps: [{distinct: [p.d]}, {aggregate: {n: count()}}]}
  again: {from: joined, steps: [{join: {with: a, on: {p.o: k}, per_batch: true, as: q}}, {aggregate: {all: collect(q.k)}}]}
  nested: {from: a, steps: [{join: {with: joined, on: {k: k}, per_batch: true, as: q}}, {aggregate: {all: sum(q.p.e)}}]}
  looked: {from: a, steps: [{lookup: {state: t, key: k, as: p}}, {group_by: [p.l]}, {aggregate: {n: count()}}]}
tests:
  - name: any step may name an undeclared field of the other row
    batches:
      - records:
          a: [{k: x}, {k: z}]
          b: [{k: x, g: 7, s: 1, d: 1, o: z, l: 8, e: 3}, {k: z, g: 7, s: 2, d: 2, l: 8}]
        expect:
          states:
            grouped: [{p.g: 7, n: 2}]
            kept: [{n: 2}]
            sorted: [{all: [z, x]}]
            once: [{n: 2}]
            again: [{all: [z]}]
            nested: [{all: 3}]
            looked: [{p.l: 8, n: 2}]
