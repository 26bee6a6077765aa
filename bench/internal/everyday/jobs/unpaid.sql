-- Find the orders without a payment in 30 minutes.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE payments (order_id text, cents bigint, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}payments', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}', emit = 'final') AS
  SELECT o.id, o.customer, o.cents FROM orders o
  LEFT JOIN payments p ON p.order_id = o.id AND p.at BETWEEN o.at AND o.at + interval '30 minutes'
  WHERE p.order_id IS NULL;
