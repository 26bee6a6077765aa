# The pipeline of `tridentd demo` before it had orders and payments.
pipeline: demo

sources:
  views:
    kafka:
      brokers: ["${TRIDENTD_DEMO_BROKERS:-127.0.0.1:9092}"]
      topics: [views]
    decode: json
    types: {user: string, page: string, ms: int, n: int}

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
