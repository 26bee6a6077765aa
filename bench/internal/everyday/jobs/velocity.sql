-- Find the orders of customers who have spent much in the last ten minutes, or who are on a watch list.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}', emit = 'final') AS
  SELECT id, customer, spent FROM (
    SELECT id, customer,
      sum(cents) OVER (PARTITION BY customer ORDER BY at RANGE interval '10 minutes' PRECEDING) AS spent
    FROM orders) s
  WHERE spent > 500000 OR customer LIKE '%00';
