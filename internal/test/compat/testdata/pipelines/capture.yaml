# A table that follows Debezium's change events.
pipeline: capture
batch: {max_records: 120}
ledger: {retention: {age: 0s}}

sources:
  changes:
    file: {paths: [in/debezium.jsonl]}
    decode: debezium
    types: {id: int, price: int, note: string}

states:
  items: {latest: {from: changes, key: id}}

streams:
  totals:
    from: items
    steps:
      - aggregate: {rows: count(), total: sum(price), greatest: max(price)}
