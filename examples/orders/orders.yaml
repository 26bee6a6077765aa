# Joins orders with their customers and payments: orders not paid within a day by customer, paid orders by day, and
# both by the customer's country.
pipeline: orders

sources:
  orders:
    file: {paths: [data/orders.jsonl]}
    decode: json
    types: {id: string, customer: string, amount: decimal, placed_at: timestamp}
    time: {field: placed_at, lateness: 10m}
  payments:
    file: {paths: [data/payments.jsonl]}
    decode: json
    types: {order: string, paid_at: timestamp}
    time: {field: paid_at, lateness: 10m}

  customers:
    file: {paths: [data/customers.jsonl]}
    decode: json
    types: {id: string, name: string, country: string, closed: bool}
    load: first

states:
  by_customer: {latest: {from: customers, key: id, fields: [country, name], remove: closed}}

streams:
  unpaid:
    from: orders
    steps:
      - join: {with: payments, kind: anti, on: {id: order}, within: 24h}
      - group_by: [customer]
      - aggregate: {orders: count(), amount: sum(amount)}

  paid:
    from: orders
    steps:
      - join: {with: payments, on: {id: order}, within: 24h, as: p}
      - set:
          seconds: (unix_ms(p.paid_at) - unix_ms(placed_at)) / 1000
      - window: {tumbling: 1d}
      - aggregate:
          orders: count()
          amount: sum(amount)
          slowest: max(seconds)

  countries:
    from: orders
    steps:
      - lookup: {state: by_customer, key: customer, as: c}
      - join: {with: payments, kind: left, on: {id: order}, within: 24h, as: p}
      - set:
          country: c.country ?? "unknown"
      - group_by: [country]
      - aggregate:
          orders: count()
          paid: count_if(p.paid_at != nil)
          amount: sum(amount)
