-- Keep the totals of each product in a view.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE MATERIALIZED VIEW result AS SELECT product, count(*) AS orders, sum(cents) AS cents FROM orders GROUP BY product;
