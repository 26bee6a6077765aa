-- A small updating pipeline with two sinks, for a recorded batch, the journals and a cluster.
SET batch.max_records = 120;
SET ledger.retention.age = '0s';

CREATE TABLE items (id bigint PRIMARY KEY, shop text NOT NULL, price bigint NOT NULL, gone boolean)
  WITH (connector = 'file', paths = 'in/items.jsonl', format = 'json', remove = 'gone');

CREATE MATERIALIZED VIEW by_shop AS
  SELECT shop, count(*) AS n, sum(price) AS total, min(price) AS cheapest FROM items GROUP BY shop;

CREATE VIEW ranking AS
  SELECT * FROM (
    SELECT shop, row_number() OVER (PARTITION BY shop ORDER BY price DESC, id) AS place, id, price FROM items
  ) ranked WHERE place <= 5;

CREATE TABLE audit WITH (connector = 'file', dir = 'out/audit', changes.op = 'op') AS SELECT * FROM ranking;

CREATE TABLE board WITH (connector = 'sqlite', path = 'out.db', table = 'board', key = 'shop, place') AS
  SELECT * FROM ranking;
