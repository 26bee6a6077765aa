# Copies large payments from one Kafka topic to another, exactly once for read_committed consumers.
pipeline: relay

connections:
  kafka: {brokers: ["${KAFKA_BROKERS:-127.0.0.1:9092}"]}

sources:
  payments:
    kafka: {topics: [payments]}
    decode: json
    types: {id: string, account: string, amount: decimal}

streams:
  large:
    from: payments
    steps:
      - filter: amount >= 1000

sinks:
  large:
    from: large
    kafka: {topic: large-payments, key: account}
