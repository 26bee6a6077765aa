# Rejected rows of every kind: those of payments and of one step go to _rejected, all others become dead letters.
pipeline: letters
batch: {max_records: 30}
ledger: {retention: {age: 0s}}
on_bad_record: dead_letter
dead_letters:
  file: {dir: out/dead}
  limit: {count: 1000}

sources:
  events:
    file: {paths: [in/events-*.jsonl]}
    decode: json
    types: {id: string, user: string, code: string, n: int, at: timestamp}
    time: {field: at, lateness: 2m, idle: 36500d, future: 1h}
  payments:
    file: {paths: [in/payments.jsonl]}
    decode: json
    types: {paid: int, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
    on_bad_record: skip

streams:
  tumbling:
    from: events
    steps:
      - set: {number: int(code)}
      - window: {tumbling: 10m, retention: 36500d}
      - aggregate: {total: sum(number)}
  sessions:
    from: events
    steps:
      - set: {rest: 100 % n}
        on_bad_record: skip
      - window: {session: 6m}
      - group_by: [user]
      - aggregate: {rests: sum(rest)}
  per_batch:
    from: events
    steps:
      - group_by: [user]
      - batch_aggregate: {total: sum(n)}
      - set: {rest: 100 % (total % 2)}
      - aggregate: {groups: count(), rests: sum(rest)}
  paid:
    from: payments
    steps:
      - window: {tumbling: 10m, retention: 36500d}
      - aggregate: {paid: sum(paid)}
  tags:
    from: events
    steps:
      - set: {tag: user}
      - group_by: [tag]
      - aggregate: {total: sum(n)}

states:
  tumbling: {sqlite: {path: out.db}}

sinks:
  totals: {from: tags, sqlite: {path: out.db, table: totals, columns: [tag, total], key: tag}}
