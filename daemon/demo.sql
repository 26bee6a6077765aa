-- The pipeline of `tridentd demo --sql`. Edit it while the demo runs: each time you save, the views follow.
-- To get the original back, delete the demo's directory.

SET connections.kafka.brokers = '${TRIDENTD_DEMO_BROKERS:-127.0.0.1:9092}';
SET batch.interval = '250ms';
SET ledger.changes = 'keep';       -- lets `tridentd explain` answer without a replay
SET migration.auto = true;         -- a start also takes up edits that were made while the demo was stopped
SET on_bad_record = 'fail_view';   -- an error such as a division by zero fails only its view

-- The tables of a shop. Their inserts, updates and deletes arrive as Debezium's change events.
-- To follow your own database instead, run: tridentd init --sql "$DATABASE_URL"

CREATE TABLE customers (
  id      bigint PRIMARY KEY,
  name    text NOT NULL,
  country text NOT NULL
) WITH (connector = 'kafka', topics = 'shop.public.customers', format = 'debezium');

CREATE TABLE products (
  id       bigint PRIMARY KEY,
  name     text NOT NULL,
  category text NOT NULL,
  price    numeric(12,2) NOT NULL
) WITH (connector = 'kafka', topics = 'shop.public.products', format = 'debezium', decimals = 'string');

-- An order is placed, paid and shipped. A few are refunded, and an order that is not paid is deleted.
CREATE TABLE orders (
  id          bigint PRIMARY KEY,
  customer_id bigint NOT NULL,
  product_id  bigint NOT NULL,
  quantity    integer NOT NULL,
  amount      numeric(12,2) NOT NULL,
  status      text NOT NULL,
  placed_at   timestamptz NOT NULL
) WITH (connector = 'kafka', topics = 'shop.public.orders', format = 'debezium', decimals = 'string');

-- A refund lowers the revenue, and a customer who moves takes theirs to the new country.
CREATE MATERIALIZED VIEW revenue_by_country AS
  SELECT c.country, count(*) AS orders, sum(o.amount) AS revenue
  FROM orders o JOIN customers c ON c.id = o.customer_id
  WHERE o.status IN ('paid', 'shipped')
  GROUP BY c.country;

CREATE MATERIALIZED VIEW best_sellers AS
  SELECT p.name AS product, sum(o.quantity) AS sold, sum(o.amount) AS revenue
  FROM orders o JOIN products p ON p.id = o.product_id
  WHERE o.status IN ('paid', 'shipped')
  GROUP BY p.name
  ORDER BY revenue DESC LIMIT 5;

CREATE MATERIALIZED VIEW orders_by_status AS
  SELECT status, count(*) AS orders, sum(amount) AS amount FROM orders GROUP BY status;

-- Orders leave this view as time passes, even if no table changes.
CREATE MATERIALIZED VIEW last_5_minutes AS
  SELECT date_trunc('minute', placed_at) AS minute, count(*) AS orders, sum(amount) AS amount
  FROM orders
  WHERE placed_at > now() - interval '5 minutes'
  GROUP BY minute;

-- Try it: remove the dashes from the next lines and save. The new view covers the earlier orders too.
-- CREATE MATERIALIZED VIEW top_customers AS
--   SELECT c.name, c.country, sum(o.amount) AS spent
--   FROM orders o JOIN customers c ON c.id = o.customer_id
--   WHERE o.status IN ('paid', 'shipped')
--   GROUP BY c.id, c.name, c.country
--   ORDER BY spent DESC LIMIT 10;
