-- Sum the sessions of each customer.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}', emit = 'final') AS
  SELECT customer, began, count(*) AS orders, sum(cents) AS cents
  FROM (SELECT *, session_start(at, interval '10 minutes') OVER (PARTITION BY customer) AS began FROM orders) s
  GROUP BY customer, began;
