-- Simple queries
;
SELECT id, customer, amount, at, tags, mood FROM orders WHERE id < 3 ORDER BY id; SELECT 1, 1
SELECT n, total, total / n FROM revenue ORDER BY 2
SELECT 1; SELEC 2
SELECT 1; SELECT nope; SELECT 2
VALUES (1, NULL); TABLE sales."Big Orders" ORDER BY id LIMIT 1

-- Recursive queries
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 5000) SELECT count(*), sum(n) FROM r
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r WHERE n % 2 = 0 LIMIT 3 OFFSET 1
WITH RECURSIVE r(n) AS (SELECT 9 UNION ALL SELECT n - 1 FROM r) SELECT array_agg(n) FROM (SELECT n FROM r LIMIT 4) s
WITH RECURSIVE r(n) AS (VALUES (1), (1), (NULL) UNION SELECT n * 3 % 7 FROM r) SELECT * FROM r ORDER BY 1
WITH RECURSIVE r(n) AS (SELECT 1 WHERE false UNION ALL SELECT n FROM r) TABLE r
WITH RECURSIVE r(n, s) AS (SELECT 1.0, 'a' UNION ALL SELECT n * 1.50, s || n FROM r WHERE n < 3) SELECT n, n / 3, s FROM r
WITH RECURSIVE r(n, i, j) AS (SELECT 1.0, interval '1 day', '1.0'::jsonb UNION SELECT 1.00, interval '24 hours', '1' FROM r) TABLE r
WITH RECURSIVE r AS (SELECT *, ARRAY[id] AS path FROM orders WHERE id = 1 UNION ALL SELECT o.*, path || o.id FROM orders o JOIN r ON o.id / 2 = r.id) SELECT * FROM r ORDER BY path
WITH RECURSIVE r AS (SELECT 29::bigint AS id UNION ALL SELECT o.id / 2 FROM r JOIN orders o USING (id)) SELECT string_agg(id::text, '/') FROM r
WITH RECURSIVE r(n, path) AS (SELECT 1, ARRAY[1] UNION ALL SELECT m, path || m FROM r, generate_series(1, 4) m WHERE m <> ALL (path)) SELECT count(*), max(path) FROM r
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 4) SELECT * FROM r a JOIN r b ON a.n = b.n + 1 ORDER BY 1
WITH RECURSIVE r(c) AS (SELECT min(customer) FROM orders UNION ALL SELECT (SELECT min(customer) FROM orders WHERE customer > c) FROM r WHERE c IS NOT NULL) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 9 FROM r LEFT JOIN orders ON id = n WHERE EXISTS (SELECT FROM orders WHERE id > n)) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION (WITH w AS (TABLE r) SELECT a.n + b.n FROM w a, w b WHERE a.n < 20)) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 3 GROUP BY n) TABLE r
WITH RECURSIVE a AS (SELECT sum(n) FROM b), b(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM b WHERE n < 3) TABLE a
WITH RECURSIVE orders AS (SELECT id FROM public.orders WHERE id = 1) TABLE orders
WITH RECURSIVE r AS (WITH r AS (SELECT 1) TABLE r) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT (WITH RECURSIVE r(m) AS (SELECT n UNION ALL SELECT m - 1 FROM r WHERE m > 0) SELECT sum(m)::int + 1 FROM r) FROM r WHERE n < 20) TABLE r
WITH RECURSIVE r(n) AS (SELECT 2 UNION ALL SELECT n - 1 + 0 / n FROM r) SELECT count(*) FROM r
WITH RECURSIVE r(n) AS (SELECT n FROM r) TABLE r
WITH RECURSIVE r(n) AS (SELECT n FROM r UNION SELECT 1) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT a.n FROM r a, r b) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT (SELECT n FROM r)) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n FROM orders LEFT JOIN r ON true) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION (SELECT 2 EXCEPT TABLE r)) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT max(n) FROM r) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n FROM r LIMIT 1) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n, n FROM r) TABLE r
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n + 0.5 FROM r) TABLE r
WITH RECURSIVE r(n) AS (SELECT amount FROM orders UNION SELECT n / 3 FROM r WHERE false) TABLE r
WITH RECURSIVE a AS (TABLE b), b AS (TABLE a) TABLE a
SELECT id, (WITH RECURSIVE r(n) AS (SELECT id UNION SELECT n / 2 FROM r) SELECT array_agg(n) FROM r) FROM orders ORDER BY id
SELECT id, n FROM orders, LATERAL (WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < id) TABLE r) s WHERE id < 4 ORDER BY 1, 2
SELECT CASE WHEN id < 4 THEN (WITH RECURSIVE r(n) AS (SELECT id UNION ALL SELECT n + 1 FROM r WHERE n <> 4) SELECT count(*) FROM r) END FROM orders ORDER BY id

-- Lists and series
SELECT a, b, (a, b) IN ((1, 'x'), (2, NULL), (3.0, 'y'), (a + 1, 'x')), (a, b) NOT IN ((1, 'x'), (3, 'y')) FROM unnest('{1,2,3,4,NULL}'::int[]) a, unnest('{x,y,NULL}'::text[]) b ORDER BY 1, 2
SELECT id FROM orders WHERE (id, amount, mood, at, customer::char(4)) IN ((1, 2.500, 'ok', '2026-07-01 12:00:01.25Z', 'c1 '), ('2', 4.5, 'sad', NULL, 'c2'))
SELECT f, (f, i) IN (('NaN', '24 hours'), ('-0', '1 day'), (0.1, '1 day')) FROM unnest('{0,0.1,NaN}'::real[]) f, CAST('1 day' AS interval) i ORDER BY 1
SELECT (1, 2) IN ((1, 2), (3, 4)), (1, NULL) IN ((1, 2), (3, 4)), ('a', 2) IN (('b', NULL), ('a', 4))
SELECT FROM orders WHERE (id, customer) IN ((1, 'a'), (2, 3))
SELECT FROM orders WHERE (id, customer) IN ((1, 'a'), ('x', 'b'))
SELECT FROM orders WHERE (id, customer) IN ((1, 'a'), (2, 'b', 3))
PREPARE pairs AS SELECT id, (id, customer) IN (($1, $2), ($3, $4)) FROM orders WHERE id < 4 ORDER BY id
EXECUTE pairs(1, 'c1', 2, NULL); EXECUTE pairs(NULL, 'c2', 3, 'c0')
PREPARE listed AS SELECT n, n = ANY ($1), n <> ALL ($1), n = ANY ('{1,NULL}'), n = ANY ('{}') FROM unnest('{1,2,NULL}'::int[]) n
EXECUTE listed('{1,5}'); EXECUTE listed('{2,NULL}'); EXECUTE listed('{}'); EXECUTE listed(NULL)
SELECT n, m, n = ANY (ARRAY(SELECT nullif(id, 2) FROM orders WHERE id < m)), n <> ALL (ARRAY(SELECT nullif(id, 2) FROM orders WHERE id < m)) FROM unnest('{1,9,NULL}'::int[]) n, generate_series(1, 3) m ORDER BY 1, 2
SELECT id FROM orders WHERE id = ANY (ARRAY(SELECT id / 2 FROM orders ORDER BY id DESC LIMIT 5)) ORDER BY id
SELECT * FROM generate_series(90000, 1, -7) WITH ORDINALITY OFFSET 12855
SELECT generate_series(9223372036854775800, 9223372036854775807, id) FROM orders WHERE id = 3
SELECT generate_series(1, 9000000000000) LIMIT 2
SELECT count(*) FROM orders, generate_series(1, 5, id - 30)

-- set_config in a subquery with LIMIT
WITH s AS (SELECT set_config('a.b', id::text, false) FROM orders ORDER BY id LIMIT 1) TABLE s; SHOW a.b
SELECT (SELECT set_config('a.b', id::text, false) FROM orders ORDER BY customer DESC, id LIMIT 1); SHOW a.b
SELECT CASE WHEN n < 0 THEN (SELECT set_config('a.b', id::text, false) FROM orders LIMIT 1) END FROM revenue; SHOW a.b

-- Large values
SELECT id FROM orders ORDER BY repeat('x', 16370 + id::int) || customer DESC, id
SELECT id FROM orders ORDER BY repeat('x', 50000) || customer, -id LIMIT 4
SELECT id FROM orders ORDER BY -id / 9, repeat('x', 50000) || id LIMIT 1
SELECT id, md5(lag(x) OVER (ORDER BY -id)) FROM (SELECT id, repeat(customer, id::int * 2000) AS x FROM orders) s ORDER BY id
SELECT md5(x), count(DISTINCT x || id % 4), array_agg(id ORDER BY id) FROM (SELECT id, lpad(customer, 40000) AS x FROM orders) s GROUP BY x ORDER BY 1
SELECT id, repeat(customer, 20000), NULL, repeat('y', 20000), repeat('z', 20000)::bytea FROM orders WHERE id < 3 ORDER BY id
COPY (SELECT 1, repeat('a"', 20000), NULL) TO STDOUT CSV; COPY (SELECT 1, repeat('a', 40000), NULL) TO STDOUT BINARY

-- Settings
SHOW TimeZone; SHOW search_path; SHOW DateStyle; SHOW transaction isolation level; SHOW standard_conforming_strings
SET TIME ZONE 'asia/kolkata'; SELECT at, at::date, at::text, ARRAY[at] FROM orders WHERE id = 1
SET application_name = a; SET statement_timeout = '1.5min'; SHOW statement_timeout
SET statement_timeout = 2500; SHOW statement_timeout
SET statement_timeout = 'long'
SET statement_timeout = -1
SET nope = 1
SHOW nope
SET server_version = 1
SET TimeZone = 'Mars/Olympus'
SET app.tenant = 'a'; SHOW app.tenant; SELECT current_setting('app.tenant'), current_setting('app.other', true)
RESET app.tenant; SHOW app.tenant
SELECT set_config('application_name', 'b', false)
SELECT set_config('application_name', 'c', true)
SET application_name = d; SELECT nope
SET application_name TO DEFAULT
SET search_path = sales, "No Such", public; SHOW search_path; SELECT current_schema, current_schemas(true), count(*) FROM "Big Orders"
SET search_path = pg_catalog
SELECT * FROM orders
SELECT count(*) FROM sales."Big Orders"
SELECT 'public.orders'::regclass, 'public.mood'::regtype
BEGIN; SET LOCAL TIME ZONE INTERVAL '-02:00' HOUR TO MINUTE; SELECT at FROM public.orders WHERE id = 1; SET LOCAL TIME ZONE 9; SELECT at FROM public.orders WHERE id = 1; SET LOCAL TimeZone = 'GMT+03:00'; SELECT at FROM public.orders WHERE id = 1; END
SET intervalstyle = iso_8601; SELECT i, i::text, ARRAY[i] FROM unnest('{0, 14 months -3 days, 25:00:00.000001, -00:01:00.5}'::interval[]) i
SET NAMES 'utf8'; SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 3
SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL
SET application_name = e; PREPARE p AS SELECT 1
DISCARD ALL
EXECUTE p
DISCARD PLANS

-- Transactions
COMMIT
ROLLBACK
SAVEPOINT a
COMMIT AND CHAIN
SET LOCAL application_name = a
BEGIN; SET application_name = kept; SET LOCAL application_name = shown
BEGIN
SAVEPOINT a; SET application_name = undone; SAVEPOINT b; SELECT nope
SELECT 1
RELEASE a
ROLLBACK TO nope
ROLLBACK TO a
ROLLBACK TO b
ROLLBACK TO a; RELEASE a; DISCARD ALL
COMMIT
START TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY; SET application_name = kept; SET LOCAL application_name = shown
COMMIT AND CHAIN; SHOW transaction_isolation
SELECT 1; SET TRANSACTION ISOLATION LEVEL READ COMMITTED
ROLLBACK
SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ
SHOW transaction_isolation; BEGIN; SELECT now() = transaction_timestamp(); END; SELECT 1

-- Cursors
DECLARE c CURSOR FOR SELECT 1
BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT id FROM orders WHERE id < 12 ORDER BY id
FETCH 0 c; FETCH c; FETCH 2 FROM c; MOVE 2 c; FETCH RELATIVE 2 c; FETCH ABSOLUTE 9 c; MOVE FORWARD 1 IN c
SAVEPOINT a; DECLARE d BINARY CURSOR FOR SELECT 1, 2.50; FETCH d; FETCH BACKWARD 1 c
ROLLBACK TO a; FETCH d
ROLLBACK TO a; DECLARE c CURSOR FOR SELECT 1
ROLLBACK; BEGIN; DECLARE c CURSOR FOR SELECT 1; DECLARE h CURSOR WITH HOLD FOR SELECT id FROM orders ORDER BY id; FETCH h; COMMIT
FETCH h; MOVE ALL h; FETCH ALL h
FETCH c
CLOSE h; CLOSE h
BEGIN; DECLARE h CURSOR WITH HOLD FOR SELECT 1; ROLLBACK; FETCH h

-- PREPARE
PREPARE p (int) AS SELECT id, $2::numeric FROM orders WHERE id = $1; EXECUTE p (1 + 1, 1.50); EXECUTE p (NULL, '1')
PREPARE p AS SELECT 1
EXECUTE p (1)
EXECUTE p ('x', 1)
DEALLOCATE p; DEALLOCATE p
DEALLOCATE ALL

-- COPY
COPY (SELECT * FROM orders WHERE id < 3 ORDER BY id) TO STDOUT
COPY (SELECT id, customer, amount, at, tags FROM orders WHERE id < 3 ORDER BY id) TO STDOUT (FORMAT binary)
COPY (SELECT 1 WHERE false) TO STDOUT BINARY
COPY (SELECT E'a\tb\n\\\r\b\f|', NULL, '', '\N' AS "a|b") TO STDOUT (DELIMITER '|', NULL 'nil', HEADER)
COPY (SELECT E'a\nb', 'a,b', 'a"b', NULL, '', '\.' AS "a,b") TO STDOUT CSV HEADER
COPY (SELECT '\.') TO STDOUT CSV
COPY (SELECT 'a''\' AS a, 'nil' AS b, 1 AS c, NULL AS d) TO STDOUT (FORMAT csv, QUOTE '''', ESCAPE '\', NULL 'nil', FORCE_QUOTE (c, d))
COPY (SELECT 1) TO STDOUT (FORMAT nope)
COPY (SELECT 1) TO STDOUT (DELIMITER 'ab')
COPY (SELECT 1) TO STDOUT (DELIMITER 'a')
COPY (SELECT 1) TO STDOUT (QUOTE 'a')
COPY (SELECT 1) TO STDOUT (HEADER, HEADER)
COPY orders (nope) TO STDOUT
COPY nope TO STDOUT

-- The catalog
SELECT n.nspname, c.relname, c.relkind, c.relnatts, c.relhasindex, c.oid::regclass, c.oid::regclass || '!', pg_table_is_visible(c.oid) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE nspname IN ('public', 'sales') AND relname NOT IN ('revenue', 'by_total') ORDER BY 1, 2
SELECT attname, attnum, attlen, atttypmod, attnotnull, attndims, attcollation, attstorage, attbyval, format_type(atttypid, atttypmod), atttypid::regtype FROM pg_attribute WHERE attrelid = 'orders'::regclass AND attnum > 0 ORDER BY attnum
SELECT indkey, indkey[0], array_lower(indkey, 1), array_upper(indkey, 1), indkey::text, 1 = ANY (indkey), unnest(indkey), generate_subscripts(indkey, 1), (information_schema._pg_expandarray(indkey)).n, pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 1, true) FROM pg_index WHERE indrelid = to_regclass('public.orders')
SELECT conname, contype, conkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'orders'::regclass AND contype = 'p'
SELECT enumlabel, enumsortorder FROM pg_enum WHERE enumtypid = 'mood'::regtype ORDER BY 2
SELECT concat_ws(' ', table_name, column_name, ordinal_position, is_nullable, data_type, udt_name, character_maximum_length, character_octet_length, numeric_precision, numeric_precision_radix, numeric_scale, datetime_precision) FROM information_schema.columns WHERE table_schema IN ('public', 'sales') ORDER BY 1
SELECT concat_ws(' ', table_name, constraint_name, column_name, ordinal_position) FROM information_schema.key_column_usage WHERE table_schema = 'public'
SELECT unnest(ARRAY[1, 2]), generate_series(1, 3), unnest(NULL::text[])
SELECT * FROM unnest(ARRAY[1], ARRAY['a', 'b']) WITH ORDINALITY u (x, y, n)
SELECT format('%I.%I %% %L %L %s', 'a', 'B'::name, 1, NULL, 'orders'::regclass), array_to_string(ARRAY['orders'::regclass], ','), 'array_in'::regproc = 'array_in(cstring,oid,integer)'::regprocedure
SELECT format('%I', NULL)
SELECT quote_ident(x), quote_literal(x) FROM unnest(ARRAY['a', 'A', 'user', 'name', 'a"b''\', '1a', '', NULL]) x
SELECT parse_ident('"A.b".Cd'), to_regclass('nope'), to_regtype('varchar(3)[]'), pg_typeof(1.5), pg_typeof('a'), 0::regclass, 7::regclass
SELECT pg_size_pretty(n) FROM unnest(ARRAY[0, 10239, 10240, -10752, 10485247, 10485248, 9223372036854775807]) n
SELECT word, catcode FROM pg_get_keywords() WHERE word IN ('select', 'abort', 'between', 'left', 'nope') ORDER BY 1
SELECT has_table_privilege('orders', 'SELECT'), has_schema_privilege('public', 'USAGE'), 'a'::name OPERATOR(pg_catalog.~) '^a' COLLATE pg_catalog.default

SET TIME ZONE INTERVAL '+05:45' HOUR TO MINUTE; SELECT at FROM orders WHERE id = 1
SET TIME ZONE -3.5; SELECT at FROM orders WHERE id = 1
SET TIME ZONE 200
SET TIME ZONE 'IST'
SET TIME ZONE '+05:60'
SET TIME ZONE ''

-- set_config
SELECT 1 FROM set_config('a.b', 'from', false); SHOW a.b
SELECT count(*) FROM orders, set_config('a.b', 'joined', false); SHOW a.b
SELECT 1 FROM (SELECT set_config('a.b', 'unread', false)) s; SHOW a.b
WITH s AS (SELECT set_config('a.b', 'unused', false)) SELECT 1; SHOW a.b
SELECT CASE WHEN id < 0 THEN set_config('a.b', 'case', false) END FROM orders WHERE id < 3; SHOW a.b
SELECT count(CASE WHEN id < 0 THEN set_config('a.b', 'case', false) END) FROM orders; SHOW a.b
SELECT count(CASE WHEN id = 7 THEN set_config('a.b', id::text, false) END) FROM orders; SHOW a.b
SELECT count(set_config('a.b', id::text, false)) FILTER (WHERE id = 8) FROM orders; SHOW a.b
SELECT CASE WHEN id < 0 THEN (SELECT set_config('a.b', 'subquery', false)) END FROM orders WHERE id < 3; SHOW a.b
SELECT count(coalesce(customer, set_config('a.b', 'coalesce', false))) FROM orders; SHOW a.b
SELECT count(*) FROM orders WHERE id > 0 OR set_config('a.b', 'or', false) = ''; SHOW a.b
SELECT set_config('a.b', 'no rows', false) FROM orders WHERE amount < 0; SHOW a.b
SELECT set_config('a.b', id::text, false) FROM orders ORDER BY amount LIMIT 2; SHOW a.b
SELECT set_config('a.b', id::text, false), current_setting('a.b') FROM generate_series(1, 3) id
SELECT * FROM (SELECT set_config('a.b', id::text, false), current_setting('a.b') FROM orders WHERE id < 4) s ORDER BY 1
SELECT count(*) FROM orders WHERE set_config('a.b', id::text, false) = current_setting('a.b')
BEGIN; DECLARE c CURSOR FOR SELECT set_config('a.b', id::text, false) FROM orders ORDER BY id; FETCH 2 c; SHOW a.b; END
SELECT set_config('a.b', 'at once', false), current_setting('a.b')
WITH s AS (SELECT set_config('a.b', 'c1', true)) SELECT count(*) FROM s, orders WHERE customer = current_setting('a.b')
SELECT set_config('a.b', 'undone', false), 1 / (id - 1) FROM orders WHERE id = 1
SHOW a.b; SELECT set_config('a.b', NULL, false); SHOW a.b
SET statement_timeout = '1h'; BEGIN; SELECT set_config('statement_timeout', NULL, true); COMMIT; SHOW statement_timeout
SELECT set_config('statement_timeout', NULL, NULL); SHOW statement_timeout
SELECT set_config(NULL, 'a', false)
SELECT set_config('nope', NULL, false)
SELECT CASE WHEN id < 0 THEN pg_sleep(1000)::text END FROM orders WHERE id = 1

-- The clocks
BEGIN; SELECT statement_timestamp() = now(), pg_sleep(0.002); SELECT statement_timestamp() = now(), clock_timestamp() > now()
SELECT statement_timestamp() > now(), count(DISTINCT statement_timestamp()) FROM orders
COMMIT; SELECT statement_timestamp() = now()

-- The arguments of EXECUTE
PREPARE t (text) AS SELECT $1; PREPARE i (int) AS SELECT $1; PREPARE n (numeric, numeric[]) AS SELECT $1, $2
EXECUTE t (true); EXECUTE t (1.50); EXECUTE t ('a '::char(3)); EXECUTE t ('orders'::regclass); EXECUTE t (ARRAY[true]); EXECUTE t ('')
EXECUTE i (2.0); EXECUTE i (2.5); EXECUTE i (2.5::float8); EXECUTE i ('3'); EXECUTE i (NULL); EXECUTE i (NULL::numeric)
EXECUTE n (1, ARRAY[1]); EXECUTE n ('1.50', '{1.5}'); EXECUTE n (0.1::float8, ARRAY[2.5, NULL]); EXECUTE n (NULL, NULL)
EXECUTE i ('2.0')
EXECUTE i ('2'::text)
EXECUTE i (true)
EXECUTE i (NULL::date)
EXECUTE i (3000000000)
SET TimeZone = 'Asia/Tokyo'; PREPARE d (date, timestamptz, mood, regclass) AS SELECT $1, $2, $3, $4
EXECUTE d ('2026-01-01 20:00Z'::timestamptz, '2026-01-01'::date, 'ok', 'orders'); EXECUTE d ('2026-01-01', '2026-01-01', NULL, NULL)

-- Parameters of windows
PREPARE w AS SELECT lag(id, $1) OVER w, lead(id, $1 + 1, $2) OVER w, ntile($1) OVER w, nth_value(id, $1) OVER w FROM orders WHERE id < 6 WINDOW w AS (ORDER BY id) ORDER BY id
EXECUTE w (1, 0); EXECUTE w (2, NULL); EXECUTE w (NULL, 0)
EXECUTE w (0, 0)
PREPARE f AS SELECT sum(id) OVER (ORDER BY id ROWS $1 PRECEDING), count(*) OVER (ORDER BY at RANGE $2 PRECEDING) FROM (SELECT * FROM orders ORDER BY id LIMIT $3) o ORDER BY id
EXECUTE f (0, '1 second', 4); EXECUTE f (2, '2 seconds', 5)
EXECUTE f (-1, '1 second', 4)
EXECUTE f (NULL, '1 second', 4)
EXECUTE f (1, NULL, 4)

-- random() is called once for each row, wherever its result is used
SELECT count(DISTINCT random()), min(random()) >= 0, max(random()) < 1, bool_or(random() = random()) FROM orders
SELECT count(DISTINCT u), bool_and(u::text ~ '^.{8}-.{4}-4.{3}-[89ab]') FROM (SELECT gen_random_uuid() u FROM orders) o
SELECT ARRAY(SELECT id FROM orders ORDER BY random()) = ARRAY(SELECT id FROM orders ORDER BY random())
SELECT id > 0 FROM orders ORDER BY random() LIMIT 2
SELECT id > 0 FROM orders OFFSET floor(random() * 30) LIMIT 1
SELECT count(*) FROM (SELECT DISTINCT customer, random() FROM orders ORDER BY random()) o
SELECT count(*), sum(n) FROM (SELECT floor(random() * 2), count(*) n FROM generate_series(1, 200) GROUP BY floor(random() * 2)) o
SELECT count(*) FROM (SELECT customer FROM orders GROUP BY 1 HAVING random() < 2 ORDER BY random()) o
SELECT count(DISTINCT (SELECT random())), count(DISTINCT r) FROM orders, random() r
SELECT count(DISTINCT (SELECT random() + length(customer))) FROM orders
SELECT count(DISTINCT (SELECT max(random()) FROM orders i WHERE i.customer = o.customer)) FROM orders o
SELECT count(*), count(DISTINCT l.id) > 3 FROM orders o, LATERAL (SELECT id FROM orders WHERE customer = o.customer ORDER BY random() LIMIT 1) l
WITH r AS (SELECT id, random() x FROM orders) SELECT count(*) FROM r a JOIN r b USING (id, x)
SELECT count(DISTINCT x) FROM (SELECT customer, random() x FROM revenue) r JOIN orders USING (customer)
SELECT count(*), max(r) FROM (SELECT rank() OVER (ORDER BY random()) r FROM orders) o
SELECT count(*) FROM (SELECT random() x FROM orders) o WHERE x < 0.5 OR x >= 0.5
SELECT count(CASE floor(random() * 2) WHEN 0 THEN 1 WHEN 1 THEN 1 END) FROM orders
SELECT bool_and(x::text::numeric = x) FROM (SELECT random()::numeric / 3 x FROM orders) o
SELECT count(DISTINCT a.id), count(DISTINCT b), count(*) < 6000 FROM orders a, generate_series(1, 200) b WHERE random() < 0.7
SELECT bool_and(n = id - 1) FROM (SELECT id, (SELECT count(*) FROM orders i WHERE i.id < o.id) n FROM orders o WHERE random() < 0.7) o
SELECT count(*) FROM orders WHERE (id IN (SELECT id FROM orders ORDER BY random() LIMIT 5)) IS TRUE
SELECT count(DISTINCT a), count(DISTINCT b) FROM (SELECT random() a, generate_series(1, 9), random() b) o
SELECT count(DISTINCT x), sum(y) FROM (SELECT random() x, NULL y UNION ALL VALUES (random(), 1), (random(), 2)) o
WITH RECURSIVE w (n, x) AS (SELECT 1, random() UNION ALL SELECT n + 1, random() FROM w WHERE n < 9) SELECT count(DISTINCT x) FROM w a JOIN w b USING (n, x)
WITH RECURSIVE w (n, id) AS (SELECT 1, 1::int8 UNION ALL SELECT n + 1, (SELECT id FROM orders o WHERE o.id <> w.id ORDER BY random() LIMIT 1) FROM w WHERE n < 40) SELECT count(id), count(DISTINCT id) > 3 FROM w

-- What tools ask
SELECT c.tableoid, c.tableoid::regclass, d.tableoid FROM pg_class c LEFT JOIN pg_description d ON d.objoid = c.oid AND d.classoid = c.tableoid WHERE relname = 'orders'
SELECT tableoid::regclass, count(*) FROM orders GROUP BY tableoid
SELECT tableoid FROM orders, pg_class
SELECT tableoid FROM sales."Big Orders"
SELECT 'trigger'::regtype::oid, 'pg_catalog.event_trigger'::regtype, '"any"'::regtype
SELECT id, unnest((SELECT array_agg(i.id ORDER BY i.id) FROM orders i WHERE i.id <= o.id)), (SELECT 1), unnest((SELECT tags FROM orders i WHERE i.id = o.id)) FROM orders o WHERE id < 4 ORDER BY 1, 2
SELECT unnest(tags) AS tag, count(*) FROM orders GROUP BY tag ORDER BY 1
SELECT customer, upper(unnest(tags)), sum(id) FROM orders GROUP BY customer, upper(unnest(tags)) ORDER BY 1, upper(unnest(tags))
SELECT format_type(atttypid, NULL), count(*) FROM pg_attribute WHERE attrelid = 'revenue'::regclass GROUP BY format_type(atttypid, NULL) ORDER BY 1
SELECT p, pg_index_column_has_property('orders_pkey', 1, p), pg_index_column_has_property('orders_pkey', 2, p) FROM unnest('{ASC,desc,nulls_first,nulls_last,orderable,returnable,nope}'::text[]) p
SELECT pg_get_viewdef('orders'), pg_get_viewdef(0), count(*) FROM pg_views WHERE definition IS NULL OR definition NOT LIKE ' %;'
SELECT relid::regclass, schemaname, indexrelname, conname FROM pg_stat_user_indexes JOIN pg_constraint ON conindid = indexrelid WHERE relname = 'orders'
REFRESH MATERIALIZED VIEW nope
REFRESH MATERIALIZED VIEW nope.nope
REFRESH MATERIALIZED VIEW orders
REFRESH MATERIALIZED VIEW sales."Big Orders"
