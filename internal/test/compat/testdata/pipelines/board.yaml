# A small updating pipeline with two sinks, for a recorded batch, the Kafka journal and a cluster.
pipeline: board
batch: {max_records: 120}
ledger: {retention: {age: 0s}}

sources:
  item_changes:
    file: {paths: [in/items.jsonl]}
    decode: json
    types: {id: int, shop: string, price: int, gone: bool}

states:
  items: {latest: {from: item_changes, key: id, fields: [shop, price], remove: gone}}

streams:
  by_shop:
    from: items
    steps:
      - group_by: [shop]
      - aggregate: {rows: count(), total: sum(price), least: min(price)}
  ranking:
    from: items
    steps:
      - top_n: {rows: 5, by: [price desc], per: [shop], rank: place}

sinks:
  audit: {from: ranking, changes: {op: op}, fields: [op, shop, place, id, price], file: {dir: out/audit}}
  board:
    from: ranking
    changes: upsert
    sqlite: {path: out.db, table: board, columns: [shop, place, id, price], key: [shop, place]}
