-- Every kind of operator that a query can have. Most rows belong to the shop s0, so that its indexes have several
-- pages. Views that end in _check condense the results of an operator into sums that depend on every row.
SET batch.max_records = 120;
SET ledger.retention.age = '0s';
SET on_bad_record = 'skip';

CREATE TABLE items (id bigint PRIMARY KEY, shop text NOT NULL, price integer, amount numeric(8,2), gone boolean)
  WITH (connector = 'file', paths = 'in/items.jsonl', format = 'json', remove = 'gone');
CREATE TABLE shops (shop text PRIMARY KEY, fee integer, gone boolean)
  WITH (connector = 'file', paths = 'in/shops.jsonl', format = 'json', remove = 'gone');
CREATE TABLE rates (shop text NOT NULL, rate integer, at timestamptz)
  WITH (connector = 'file', paths = 'in/rates.jsonl', format = 'json', event_time = 'at', lateness = '0s', idle = '36500d');
CREATE TABLE sales (id bigint, shop text NOT NULL, item bigint, n integer, at timestamptz)
  WITH (connector = 'file', paths = 'in/sales.jsonl', format = 'json', event_time = 'at', lateness = '100m',
        idle = '36500d');

CREATE MATERIALIZED VIEW by_shop AS
  SELECT shop, count(*) AS n, count(*) FILTER (WHERE price > 500) AS dear, count(DISTINCT price) AS prices,
         sum(amount) AS amount, avg(price) AS mean, var_pop(price) AS spread, min(price) AS cheapest,
         bool_or(price > 990) AS luxury, percentile_disc(0.5) WITHIN GROUP (ORDER BY price) AS median,
         md5(string_agg(id::text, ',' ORDER BY price, id)) AS listed
  FROM items GROUP BY shop;
CREATE MATERIALIZED VIEW chained_check AS SELECT count(*) AS shops, sum(n) AS n, min(amount) AS amount FROM by_shop;
CREATE MATERIALIZED VIEW rolled_up AS
  SELECT shop, price > 500 AS dear, grouping(shop) AS total, count(*) AS n FROM items GROUP BY ROLLUP (shop, price > 500);
CREATE MATERIALIZED VIEW duplicates AS SELECT price / 300 AS band FROM items WHERE id % 4 = 1;

CREATE MATERIALIZED VIEW joined_check AS
  SELECT count(*) AS n, sum(coalesce(i.price, 1) * coalesce(s.fee, 1)) AS total FROM items i FULL JOIN shops s USING (shop);
CREATE MATERIALIZED VIEW unequal_check AS
  SELECT count(*) AS n, sum(i.id * s.fee) AS total FROM items i JOIN shops s ON i.price < 20 * s.fee;
CREATE MATERIALIZED VIEW three_way_check AS
  SELECT count(*) AS n, sum(x.n * i.price * s.fee) AS total
  FROM sales x, shops s, items i WHERE x.item = i.id AND i.shop = s.shop;
CREATE MATERIALIZED VIEW subquery_check AS
  SELECT count(*) AS n, sum(id) AS total FROM items i
  WHERE price > (SELECT avg(price) FROM items o WHERE o.shop = i.shop)
    AND (EXISTS (SELECT FROM shops s WHERE s.shop = i.shop) OR id NOT IN (SELECT item FROM sales));
CREATE MATERIALIZED VIEW sets_check AS
  SELECT count(*) AS n, sum(v) AS total FROM (
    (SELECT item AS v FROM sales EXCEPT ALL SELECT id FROM items)
    UNION (SELECT price FROM items INTERSECT SELECT id FROM sales)) s;
CREATE MATERIALIZED VIEW expanded_check AS
  SELECT count(*) AS n, sum(g * weight) AS total
  FROM shops, generate_series(1, fee) g, (VALUES (1), (10)) v (weight);

CREATE MATERIALIZED VIEW dearest AS SELECT id, price FROM items ORDER BY price DESC, id LIMIT 3 OFFSET 1;
CREATE MATERIALIZED VIEW cheapest AS SELECT DISTINCT ON (shop) shop, id FROM items ORDER BY shop, price, id;
CREATE MATERIALIZED VIEW over_check AS
  SELECT sum(id * nearby) AS nearby, sum(id * previous) AS previous, sum(id * place) AS place FROM (
    SELECT id, sum(id) OVER (w ROWS 3 PRECEDING) AS nearby, lag(id) OVER w AS previous, rank() OVER w AS place
    FROM items WINDOW w AS (PARTITION BY shop ORDER BY price, id)) o;

CREATE MATERIALIZED VIEW tumbling AS
  SELECT window_start, sum(n) AS n, count(DISTINCT item) AS items FROM sales, tumble(at, interval '1 hour') GROUP BY 1;
CREATE MATERIALIZED VIEW best_of_window AS
  SELECT DISTINCT ON (window_end) window_end, id FROM sales, hop(at, interval '1 hour', interval '2 hours')
  ORDER BY window_end, item DESC, id;
CREATE MATERIALIZED VIEW sessions_check AS
  SELECT count(*) AS sessions, sum(n * n) AS total FROM (
    SELECT shop, began, count(*) AS n
    FROM (SELECT *, session_start(at, interval '10 minutes') OVER (PARTITION BY shop) AS began FROM sales) s
    GROUP BY 1, 2) g;
CREATE MATERIALIZED VIEW interval_check AS
  SELECT count(*) AS n, sum(x.id * coalesce(r.rate, 1)) AS total
  FROM sales x LEFT JOIN rates r ON r.shop = x.shop AND r.at BETWEEN x.at AND x.at + interval '3 minutes';
CREATE MATERIALIZED VIEW as_of_check AS
  SELECT count(*) AS n, sum(x.id * r.rate) AS total FROM sales x, LATERAL (
    SELECT rate FROM rates r WHERE r.shop = x.shop AND r.at <= x.at ORDER BY r.at DESC LIMIT 1) r;

CREATE TABLE large_sales WITH (connector = 'file', dir = 'out/large') AS SELECT id, at FROM sales WHERE n = 9;
CREATE TABLE board WITH (connector = 'sqlite', path = 'out.db', table = 'board', key = 'shop, place') AS
  SELECT * FROM (
    SELECT shop, row_number() OVER (PARTITION BY shop ORDER BY price DESC, id) AS place, id, price FROM items
  ) ranked WHERE place <= 5;
