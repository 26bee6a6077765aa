-- Joins that seek, aggregates that count their values, and sinks whose keys are added or checked.
SET ledger.retention.age = '0s';

CREATE TABLE items (id bigint PRIMARY KEY, shop text NOT NULL, price integer, gone boolean)
  WITH (connector = 'file', paths = 'in/items.jsonl', format = 'json', remove = 'gone', estimated_rows = 160);
CREATE TABLE shops (shop text PRIMARY KEY, fee integer, gone boolean)
  WITH (connector = 'file', paths = 'in/shops.jsonl', format = 'json', remove = 'gone', estimated_rows = 3);

CREATE MATERIALIZED VIEW in_range AS
  SELECT i.id, s.fee FROM items i JOIN shops s ON i.shop = s.shop AND i.price BETWEEN s.fee * 50 AND s.fee * 80;
CREATE MATERIALIZED VIEW next_cheaper AS
  SELECT i.id, n.price FROM items i, LATERAL (
    SELECT price FROM items o WHERE o.shop = i.shop AND o.price < i.price ORDER BY price DESC LIMIT 1
  ) n;
CREATE MATERIALIZED VIEW typical AS
  SELECT shop, percentile_cont(0.5) WITHIN GROUP (ORDER BY price) AS median,
         mode() WITHIN GROUP (ORDER BY price / 100) AS usual, array_agg(DISTINCT price / 100) AS bands
  FROM items GROUP BY shop;

CREATE TABLE digested WITH (connector = 'sqlite', path = 'out.db', table = 'digested', create_table = true) AS
  SELECT nullif(shop, 's1') AS shop, sum(price) AS total FROM items GROUP BY 1;
CREATE TABLE numbered WITH (connector = 'sqlite', path = 'out.db', table = 'numbered', create_table = true) AS
  SELECT shop, price / 100 AS band FROM items;
CREATE TABLE checked WITH (connector = 'sqlite', path = 'out.db', table = 'checked', create_table = true, key = 'fee') AS
  SELECT fee, shop FROM shops;
