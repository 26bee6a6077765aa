-- Deduplicate orders for an hour, look up each customer's region, and sum by ten minutes.
SET connections.kafka.brokers = '${KAFKA_BROKERS}';
SET window_retention = '1s';
CREATE TABLE orders (id text, customer text, product text, cents bigint, channel text, at timestamptz)
  WITH (connector = 'kafka', topics = '${TOPICS}orders', format = 'json', event_time = 'at', lateness = '1m',
        dedup.by = 'id', dedup.ttl = '1h');
CREATE TABLE customers (id text PRIMARY KEY, region text)
  WITH (connector = 'kafka', topics = '${TOPICS}customers', format = 'json', load = 'first');
CREATE TABLE result WITH (connector = 'kafka', topic = '${OUTPUT}', emit = 'final') AS
  SELECT window_start, c.region, sum(o.cents) AS cents
  FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c ON c.id = o.customer,
    tumble(o.at, interval '10 minutes')
  GROUP BY window_start, c.region;
