# Keeps the table revenue equal to the view revenue_query of schema.sql, from Debezium's change events.
pipeline: revenue

connections:
  kafka: {brokers: ["${KAFKA_BROKERS:-127.0.0.1:19092}"]}

sources:
  customer_events:
    kafka: {topics: ["${TOPIC_PREFIX:-shop}.public.customers"]}
    decode: debezium
    types: {id: int, country: string}
  order_events:
    kafka: {topics: ["${TOPIC_PREFIX:-shop}.public.orders"]}
    decode: debezium
    types: {id: int, customer_id: int, amount: decimal, placed_at: timestamp, note: string}

states:
  customers: {latest: {from: customer_events, key: id}}
  orders: {latest: {from: order_events, key: id}}

streams:
  revenue:
    from: orders
    steps:
      - join: {with: customers, on: {customer_id: id}, unbounded: true, as: c}
      - set: {country: c.country}
      - group_by: [country]
      - aggregate:
          orders: count()
          total: sum(amount)
          last_order: max(placed_at)
          note_length: sum(len(note ?? ""))

sinks:
  revenue:
    from: revenue
    changes: upsert
    postgres:
      url: ${DATABASE_URL:-postgres://localhost/shop}
      table: revenue
      columns: [country, orders, total, last_order, note_length]
      key: country
