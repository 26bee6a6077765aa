-- `tridentd init --sql "$DATABASE_URL"` writes declarations like these.
SET connections.postgres.url = '${DATABASE_URL}';
CREATE TABLE customers (id int PRIMARY KEY, name text) WITH (connector = 'postgres');
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount numeric(12,2)) WITH (connector = 'postgres');

CREATE MATERIALIZED VIEW revenue AS
  SELECT c.name, count(*) AS orders, sum(o.amount) AS total
  FROM orders o JOIN customers c ON c.id = o.customer
  GROUP BY c.name;
