# Every operator of updating streams. Most rows belong to the shop s0, so that its trees have several nodes. Streams
# that end in _check condense the results of an operator into sums that depend on every row.
pipeline: updating
batch: {max_records: 120}
ledger: {retention: {age: 0s}}
on_bad_record: skip

sources:
  item_changes:
    file: {paths: [in/items.jsonl]}
    decode: json
    types: {id: int, shop: string, price: int, amount: decimal, ratio: float, gone: bool, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
  shop_changes:
    file: {paths: [in/shops.jsonl]}
    decode: json
    types: {shop: string, fee: int, gone: bool, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
  sales:
    file: {paths: [in/sales.jsonl]}
    decode: json
    types: {id: int, shop: string, item: int, n: int, at: timestamp}
    time: {field: at, lateness: 100m, idle: 36500d}
  rate_changes:
    file: {paths: [in/rates.jsonl]}
    decode: json
    types: {shop: string, rate: int, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}

states:
  items: {latest: {from: item_changes, key: id, fields: [shop, price, amount, ratio, at], remove: gone}}
  shops: {latest: {from: shop_changes, key: shop, fields: [fee], remove: gone}}
  rates: {latest: {from: rate_changes, key: shop, fields: [rate], history: 30d}}

streams:
  by_shop:
    from: items
    steps:
      - group_by: [shop]
      - aggregate:
          rows: count()
          dear: count_if(price > 500)
          prices: count_distinct(price)
          total: sum(price)
          amount: sum(amount)
          ratios: sum(ratio)
          mean: avg(price)
          spread: variance(price)
          deviation: stddev(ratio)
          least: min(price)
          greatest: max(amount)
          cheapest: min_by(id, price)
          dearest: max_by(id, price)
          best: top(price, 3)
  chained_check:
    from: by_shop
    steps:
      - aggregate: {shops: count(), rows: sum(rows), least: min(total)}
  ranking:
    from: items
    steps:
      - top_n: {rows: 5, by: [price desc], per: [shop], rank: place}
  top_sales_check:
    from: sales
    steps:
      - top_n: {rows: 100, by: [item desc], per: [shop], rank: place}
      - aggregate: {rows: count(), total: "sum(id * place)"}
  over_rows_check:
    from: items
    steps:
      - over: {per: [shop], by: [price], rows: 3, set: {nearby: sum(id), previous: lag(id)}}
      - aggregate: {rows: count(), total: "sum(id * nearby + (previous ?? 0))"}
  over_all_check:
    from: items
    steps:
      - over: {per: [shop], by: [id], set: {so_far: max(price)}}
      - aggregate: {rows: count(), total: "sum(id * so_far)"}
  over_time_check:
    from: sales
    steps:
      - over: {per: [shop], range: 3h, set: {recent: sum(n), largest: max(item), previous: lag(id)}}
      - aggregate: {rows: count(), total: "sum(id * recent + largest + (previous ?? 0))"}
  inner_check:
    from: items
    steps:
      - join: {with: shops, kind: inner, on: {shop: shop}, unbounded: true, as: s}
      - aggregate: {rows: count(), total: "sum(id * price * s.fee)"}
  left_check:
    from: items
    steps:
      - join: {with: shops, kind: left, on: {shop: shop}, unbounded: true, as: s}
      - aggregate: {rows: count(), total: "sum(id * price * (s.fee ?? 1))"}
  right_check:
    from: items
    steps:
      - join: {with: shops, kind: right, on: {shop: shop}, unbounded: true, as: s}
      - aggregate: {rows: count(), total: "sum((price ?? 1) * s.fee)"}
  full_check:
    from: items
    steps:
      - join: {with: shops, kind: full, on: {shop: shop}, unbounded: true, as: s}
      - aggregate: {rows: count(), total: "sum((price ?? 1) * (s.fee ?? 1))"}
  semi_check:
    from: items
    steps:
      - join: {with: shops, kind: semi, on: {shop: shop}, unbounded: true}
      - aggregate: {rows: count(), total: "sum(id * price)"}
  anti_check:
    from: items
    steps:
      - join: {with: shops, kind: anti, on: {shop: shop}, unbounded: true}
      - aggregate: {rows: count(), total: "sum(id * price)"}
  expiring_join_check:
    from: sales
    steps:
      - join: {with: shop_changes, kind: left, on: {shop: shop}, unbounded: true, ttl: 4h, as: s}
      - aggregate: {rows: count(), total: "sum(id * s.fee)"}
  append_join_check:
    from: sales
    steps:
      - join: {with: shop_changes, on: {shop: shop}, unbounded: true, as: s}
      - aggregate: {rows: count(), total: "sum(id * n * item * s.fee)"}
  as_of_check:
    from: sales
    steps:
      - lookup: {state: rates, key: shop, as: r, as_of: at}
      - aggregate: {rows: count(), total: "sum(id * r.rate)"}
  first_check:
    from: sales
    steps:
      - dedup: {by: [item], ttl: 3h}
      - aggregate: {rows: count(), total: "sum(id)"}
  last_check:
    from: sales
    steps:
      - dedup: {by: [item], keep: last}
      - aggregate: {rows: count(), total: "sum(id)"}
  distinct_sales:
    from: sales
    steps:
      - group_by: [shop]
      - aggregate: {items: count_distinct(item), labels: "count_distinct(string(n))"}
  events_check:
    from: items
    steps:
      - to_events: {op: op}
      - group_by: [op]
      - aggregate: {rows: count(), total: "sum(id * price)"}
  keyed_events:
    from: items
    steps:
      - keep: [id, shop, price]
      - to_events: {op: op, key: [shop]}
      - group_by: [shop, op]
      - aggregate: {rows: count(), total: "sum(id * price)"}

sinks:
  board:
    from: ranking
    changes: upsert
    sqlite: {path: out.db, table: board, columns: [shop, place, id, price], key: [shop, place]}
