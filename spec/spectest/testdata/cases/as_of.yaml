pipeline: as_of
sources:
  payments: {file: {paths: [payments]}, decode: json, types: {at: timestamp, cur: string, amount: int}, time: {field: at, lateness: 0s}}
  changes: {file: {paths: [rates]}, decode: json, types: {at: timestamp, cur: string, rate: int}, time: {field: at, lateness: 0s}}
  keyed: {kafka: {brokers: ["127.0.0.1:1"], topics: [k]}, decode: json, types: {at: timestamp, rate: int}, time: {field: at, lateness: 0s}}
states:
  compacted: {latest: {from: keyed, key: string(_key), history: 10d}}
  rates: {latest: {from: changes, key: cur, history: 10d, remove: rate == nil}}
streams:
  total:
    from: payments
    steps:
      - lookup: {state: rates, key: cur, as: r, as_of: at}
      - aggregate: {rates: "collect(r.rate ?? 0)"}
  found:
    from: payments
    steps:
      - lookup: {state: compacted, key: cur, as: r, as_of: at}
      - aggregate: {rates: "collect(r.rate ?? 0)"}
tests:
  - name: a tombstone takes effect at its timestamp
    batches:
      - records:
          payments: [{cur: X, at: "2025-01-02T00:00:00Z"}, {cur: X, at: "2025-01-04T00:00:00Z"}]
          keyed:
            - {_key: X, rate: 5, at: "2025-01-01T00:00:00Z"}
            - {_key: X, _timestamp: "2025-01-03T00:00:00Z", _value: null}
            - {_key: Y, rate: 1, at: "2025-01-05T00:00:00Z"}
      - expect:
          states: {found: [{rates: [5, 0]}]}
  - name: a row waits for the table's watermark and takes the version of its time
    batches:
      - records:
          payments:
            - {cur: X, at: "2025-01-01T00:00:00Z"}
            - {cur: X, at: "2025-01-02T00:00:00Z"}
            - {cur: X, at: "2025-01-04T00:00:00Z"}
            - {cur: X, at: "2025-01-06T00:00:00Z"}
          changes: [{cur: X, rate: 2, at: "2025-01-02T00:00:00Z"}]
        expect:
          states: {total: [{rates: []}]}
      - records:
          changes:
            - {cur: X, at: "2025-01-05T00:00:00Z"}
            - {cur: X, rate: 3, at: "2025-01-03T00:00:00Z"}
            - {cur: X, rate: 4, at: "2025-06-01T00:00:00Z"}
        expect:
          states: {total: [{rates: [0]}]}
      - records: # the watermark has jumped by more than the history, and the key is written again
          changes: [{cur: X, rate: 5, at: "2025-06-02T00:00:00Z"}]
        expect:
          states: {total: [{rates: [0, 2, 3, 0]}], rates: [{cur: X, rate: 5}]}
      - records: # the history counts from the payments, which lag the table
          payments: [{cur: X, at: "2025-02-01T00:00:00Z"}, {cur: X, at: "2024-12-01T00:00:00Z"}]
        expect:
          states: {total: [{rates: [0, 2, 3, 0, 0]}]}
          rejected: [{kind: late, cause: "the table's history starts at 2024-12-27"}]
