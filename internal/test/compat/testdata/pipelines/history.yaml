# A small pipeline for the stores that have an import, an offset reset, a migration or a trimmed ledger.
pipeline: history
batch: {max_records: 10}
ledger: {retention: {age: 0s}}
on_bad_record: skip
dead_letters:
  sqlite: {path: out.db, table: dead}
  limit: {count: 1000}

sources:
  events:
    file: {paths: [in/events-a.jsonl]}
    decode: json
    types: {user: string, kind: string, n: int}
    on_bad_record: dead_letter

streams:
  by_user:
    from: events
    steps:
      - filter: kind != "none"
      - group_by: [user]
      - aggregate: {rows: count(), total: sum(n)}
