-- Count each product's distinct customers in sliding windows.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}', emit = 'final') AS
  SELECT window_start, product, count(DISTINCT customer) AS buyers
  FROM orders, hop(at, interval '5 minutes', interval '30 minutes') GROUP BY window_start, product;
