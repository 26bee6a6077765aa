-- Follows a PostgreSQL database, with an index, a clock condition and a view that has a failing row.
SET connections.postgres.url = '${DATABASE_URL:-postgres://127.0.0.1:1/shop}';
SET connections.postgres.on_gap = '${ON_GAP:-resync}';
SET on_bad_record = 'fail_view';
SET ledger.retention.age = '0s';

CREATE TYPE status AS ENUM ('open', 'paid');
CREATE TABLE orders (
  id bigint PRIMARY KEY, customer text, status status, amount numeric(12,2), quantity integer, due timestamptz
) WITH (connector = 'postgres');
CREATE TABLE visits (customer text) WITH (connector = 'postgres');

CREATE MATERIALIZED VIEW revenue AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
CREATE INDEX ON revenue (total);
CREATE MATERIALIZED VIEW overdue AS SELECT id, customer FROM orders WHERE status = 'open' AND due < now();
CREATE MATERIALIZED VIEW shares AS SELECT id, 100 / quantity AS percent FROM orders;
CREATE MATERIALIZED VIEW visitors AS
  SELECT customer, count(*) AS visits, max(total) AS total FROM visits JOIN revenue USING (customer) GROUP BY customer;
