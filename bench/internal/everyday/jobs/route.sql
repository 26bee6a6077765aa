-- Filter and convert orders.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}') AS
  SELECT id, customer, cents * 1.25 AS gross, upper(channel) AS channel, at FROM orders WHERE cents >= 5000;
