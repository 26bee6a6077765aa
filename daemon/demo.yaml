# The pipeline of `tridentd demo`: the page views, orders and payments of a shop, from an embedded Kafka.
pipeline: demo

batch: {interval: 250ms}

# With the changes of each batch in the ledger, `tridentd explain` needs no replay.
ledger: {changes: keep}

sources:
  views:
    kafka:
      brokers: &brokers ["${TRIDENTD_DEMO_BROKERS:-127.0.0.1:9092}"]
      topics: [views]
    decode: json
    types: {user: string, page: string, ms: int, n: int}

  # A few orders are malformed or late. They are kept in the state _rejected.
  orders:
    kafka:
      brokers: *brokers
      topics: [orders]
    decode: json
    types: {id: string, country: string, amount: decimal, placed_at: timestamp}
    time: {field: placed_at, lateness: 2s}
    on_bad_record: skip

  payments:
    kafka:
      brokers: *brokers
      topics: [payments]
    decode: json
    types: {order: string, method: string, paid_at: timestamp}
    time: {field: paid_at, lateness: 2s}

streams:
  by_user:
    from: views
    steps:
      - group_by: [user]
      - aggregate: {views: count(), total: sum(n)}

  by_page:
    from: views
    steps:
      - group_by: [page]
      - aggregate:
          views: count()
          total: sum(n)
          most: max(n)
          mean: avg(n)

  # Orders that are paid within 15 seconds, in windows of 10 seconds.
  revenue:
    from: orders
    steps:
      - join: {with: payments, on: {id: order}, within: 15s, as: payment}
      - window: {tumbling: 10s, retention: 1h}
      - group_by: [country]
      - aggregate:
          revenue: sum(amount)
          orders: count()
          by_card: count_if(payment.method == "card")
