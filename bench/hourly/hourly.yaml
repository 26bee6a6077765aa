# Deduplicate orders, look up each customer's region, and sum by hour. hourly.sql is the same job.
pipeline: hourly
sources:
  customers:
    file: {paths: ["${INPUT}/customers.jsonl"]}
    decode: json
    types: {id: int, region: string}
    load: first
  orders:
    file: {paths: ["${INPUT}/orders.jsonl"]}
    decode: json
    types: {id: int, customer: int, cents: int, at: timestamp_ms}
    time: {field: at, lateness: 1m}
states:
  by_id: {latest: {from: customers, key: id}}
streams:
  sums:
    from: orders
    steps:
      - dedup: {by: [id], ttl: 1h}
      - lookup: {state: by_id, key: customer, as: c, kind: inner}
      - set: {region: c.region}
      - window: {tumbling: 1h, retention: 1s}
      - group_by: [region]
      - aggregate: {cents: sum(cents)}
sinks:
  hours:
    from: sums
    file: {dir: "${OUTPUT}"}
    fields: [window_start, region, cents]
