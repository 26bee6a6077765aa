-- Look up the region of each order's customer.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m');
CREATE TABLE customers (id text PRIMARY KEY, region text)
  WITH (connector = 'kafka', topics = '${TOPICS}customers', format = 'json', load = 'first');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}') AS
  SELECT o.id, o.cents, c.region FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c ON c.id = o.customer;
