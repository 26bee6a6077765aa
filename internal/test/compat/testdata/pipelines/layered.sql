-- Joins that share an index, views that are large enough to be layers, and a view that is stored a second time with its
-- sort key, which has a collation and calls a declared function.
SET batch.max_records = 120;
SET ledger.retention.age = '0s';
SET lc_collate = 'en_US.utf8';

CREATE TABLE items (id bigint PRIMARY KEY, shop text NOT NULL, price integer, amount numeric(8,2), gone boolean)
  WITH (connector = 'file', paths = 'in/items.jsonl', format = 'json', remove = 'gone');
CREATE TABLE shops (shop text PRIMARY KEY, fee integer, gone boolean)
  WITH (connector = 'file', paths = 'in/shops.jsonl', format = 'json', remove = 'gone');

CREATE MATERIALIZED VIEW dear AS SELECT id, price + fee AS cost FROM items JOIN shops USING (shop) WHERE price > 500;
CREATE MATERIALIZED VIEW even AS SELECT id, amount * fee AS cost FROM items JOIN shops USING (shop) WHERE id % 2 = 0;

CREATE MATERIALIZED VIEW level0 AS SELECT id % 7 AS k, sum(price) AS total FROM items GROUP BY 1;
CREATE MATERIALIZED VIEW level1 AS
  SELECT a.k, a.total + b.total AS total FROM level0 a JOIN level0 b ON b.k = (a.k + 1) % 7;
CREATE MATERIALIZED VIEW level2 AS
  SELECT a.k, a.total + b.total AS total FROM level1 a JOIN level1 b ON b.k = (a.k + 2) % 7;
CREATE MATERIALIZED VIEW level3 AS
  SELECT a.k, a.total + b.total AS total FROM level2 a JOIN level2 b ON b.k = (a.k + 3) % 7;
CREATE MATERIALIZED VIEW level4 AS
  SELECT a.k, a.total + b.total AS total FROM level3 a JOIN level3 b ON b.k = (a.k + 4) % 7;
CREATE MATERIALIZED VIEW level5 AS
  SELECT a.k, a.total + b.total AS total FROM level4 a JOIN level4 b ON b.k = (a.k + 5) % 7;

CREATE FUNCTION label(price integer) RETURNS text RETURN translate(price::text, '0123456789', 'aBcDeFgHiJ');
CREATE MATERIALIZED VIEW listed AS SELECT id FROM items ORDER BY label(price), id;
