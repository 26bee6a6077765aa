-- Sum each product's last day, every minute. Keep the busy products, and those on a watch list.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}', emit = 'final') AS
  SELECT window_start, product, count(*) AS orders, sum(cents) AS cents
  FROM orders, hop(at, interval '1 minute', interval '1 day') GROUP BY window_start, product
  HAVING count(*) > 10080 OR product LIKE 'sku-7%';
