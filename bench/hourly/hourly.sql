-- Deduplicate orders, look up each customer's region, and sum by hour. hourly.yaml is the same job.
SET window_retention = '1s';

CREATE TABLE customers (id bigint PRIMARY KEY, region text)
  WITH (connector = 'file', paths = '${INPUT}/customers.jsonl', format = 'json', load = 'first');

CREATE TABLE orders (id bigint, customer bigint, cents bigint, at timestamptz)
  WITH (connector = 'file', paths = '${INPUT}/orders.jsonl', format = 'json', event_time = 'at', lateness = '1m',
        dedup.by = 'id', dedup.ttl = '1h');

CREATE TABLE hours WITH (connector = 'file', dir = '${OUTPUT}', emit = 'final') AS
  SELECT window_start, c.region, sum(o.cents) AS cents
  FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c ON c.id = o.customer, tumble(o.at, interval '1 hour')
  GROUP BY window_start, c.region;
