# Each customer's orders and their total, in a PostgreSQL table that each batch updates atomically.
pipeline: totals

batch:
  max_records: 50              # so that the few orders of the example make several batches

sources:
  orders:
    file: {paths: [../orders/data/orders.jsonl]}
    decode: json
    types: {customer: string, amount: decimal}

streams:
  totals:
    from: orders
    steps:
      - group_by: customer
      - aggregate: {orders: count(), total: sum(amount)}

sinks:
  totals:
    from: totals
    postgres:
      url: ${DATABASE_URL:-postgres://localhost/shop}
      table: totals
      columns: [customer, orders, total]
      key: customer
