# Sources, sinks and external states that need a server. This pipeline is never run: only its plan is compared.
pipeline: connectors
connections:
  kafka: {brokers: ["127.0.0.1:1"]}
  postgres: {url: "postgres://127.0.0.1:1/shop"}
  redis: {url: "redis://127.0.0.1:1/0"}
zookeeper: {servers: ["127.0.0.1:1"]}
on_bad_record: dead_letter
dead_letters: {kafka: {topic: dead}}

sources:
  topics:
    kafka: {topics: [a, b], start: latest, isolation: read_uncommitted}
    decode: json
    types: {user: string, n: int}
  pattern:
    kafka: {pattern: "c.*", mode: opaque, group: "off"}
    decode: bytes
  generated:
    generate: {kind: users, seed: 7, partitions: 2, count: 10}
    types: {user: string, n: int}

states:
  totals: {postgres: {table: totals, delete_expired: true}}
  sizes: {redis: {key: sizes, values: opaque}}

streams:
  totals:
    from: [topics, generated]
    steps:
      - group_by: [user]
      - aggregate: {total: sum(n)}
  sizes:
    from: pattern
    steps:
      - group_by: [_topic]
      - aggregate: {bytes: sum(len(value))}

sinks:
  topic: {from: totals, kafka: {topic: out, key: user, partitioner: crc32, compression: zstd}}
  at_least_once: {from: totals, kafka: {topic: out2, transactions: "off"}}
  table: {from: totals, postgres: {table: sums, columns: [user, total], key: user, delete_if: total == 0}}
  batches: {from: totals, http: {url: "http://127.0.0.1:1/", lines: true}}
  records: {from: totals, http: {url: "http://127.0.0.1:1/", per: record, method: PUT}}
  archive: {from: totals, file: {dir: archive, compression: gzip, roll: {size: 1MiB}}}
