-- A table whose topic has the same keys in two partitions.
SET connections.kafka.brokers = '${KAFKA_BROKERS:-127.0.0.1:1}';
SET ledger.retention.age = '0s';

CREATE TABLE prices (id bigint PRIMARY KEY, price bigint)
  WITH (connector = 'kafka', topics = 'prices', format = 'json');
