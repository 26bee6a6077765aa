-- Follows the schema of a PostgreSQL database, which outgrows these types. The view computes a generated column.
SET connections.postgres.url = '${DATABASE_URL:-postgres://127.0.0.1:1/shop}';
SET connections.postgres.follow_schema = true;
SET connections.postgres.on_gap = 'resync';
SET migration.auto = true;
SET ledger.retention.age = '0s';

CREATE TYPE status AS ENUM ('open', 'paid');
CREATE TABLE orders (
  id bigint PRIMARY KEY, status status, amount numeric(6,2), boxes integer,
  pieces integer GENERATED ALWAYS AS (boxes * 12) STORED
) WITH (connector = 'postgres');

CREATE MATERIALIZED VIEW revenue AS
  SELECT status, sum(amount) AS total, sum(pieces) AS pieces FROM orders GROUP BY status;
