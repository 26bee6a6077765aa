-- 0A000 feature not supported
SELECT 'NaN'::numeric::int
SELECT extract(hour FROM at::date) FROM orders
SELECT date_bin('1 month', at, at) FROM orders
SELECT sum(generate_series(1, 2)) FROM orders
SELECT count(DISTINCT id) OVER () FROM orders
SELECT sum(id) OVER (ORDER BY customer RANGE 1 PRECEDING) FROM orders
SELECT 1 WHERE generate_series(1, 2) = 1

-- 21000 cardinality violation
SELECT (SELECT id FROM orders)
SELECT (SELECT id FROM orders WHERE customer = o.customer) FROM orders o

-- 22003 numeric value out of range
SELECT (id + 40000)::int2 FROM orders
SELECT 1000::numeric(3,1)
SELECT asin(2)
SELECT acos(id + 1) FROM orders
SELECT sin('infinity')
SELECT exp(1000::float8)
SELECT exp(-1000::float8)
SELECT exp(100000.0)
SELECT 2147483647 + 1
SELECT 9223372036854775807 + id FROM orders
SELECT abs(-2147483647 - 1)
SELECT 1e308::float8 * 10
SELECT 1e300::float8::float4
SELECT 'NaN'::float8::int
SELECT '99999999999'::int
SELECT '1e999'::float8
SELECT amount::numeric(2,1) FROM orders
SELECT sum(1e308::float8) FROM orders
SELECT percentile_cont(2) WITHIN GROUP (ORDER BY id) FROM orders

-- 22004 null value not allowed
SELECT format('%I', NULL)
SELECT sum(id) OVER (ROWS NULL PRECEDING) FROM orders

-- 22007 invalid datetime format
SELECT 'x'::date
SELECT 'overflow'::date
SELECT ''::date
SELECT 'noonish'::time
SELECT 'soon'::interval
SELECT customer::timestamptz FROM orders
SELECT to_date('x', 'YYYY-MM-DD')

-- 22008 datetime field overflow
SELECT '2026-02-30'::date
SELECT '2026-13-01'::date
SELECT '0000-00-00'::date
SELECT '2026-01-01 25:00'::timestamp
SELECT '2026-01-01 10:61'::timestamptz
SELECT '25:00'::time
SELECT at + interval '900000 years' FROM orders
SELECT interval '1000000000 days' * 10
SELECT make_date(2026, 2, 30)
SELECT make_timestamp(2026, 1, 1, 25, 0, 0)
SELECT make_time(25, 0, 0)
SELECT date_bin('0', at, at) FROM orders
SELECT to_date('2026-02-30', 'YYYY-MM-DD')
SELECT to_timestamp(1e20)
SELECT 'infinity'::date - at::date FROM orders

-- 22009 invalid time zone displacement
SELECT '2026-01-01 10:00+20'::timestamptz

-- 22011 substring error
SELECT substr(customer, 1, -1) FROM orders
SELECT overlay('a' PLACING 'b' FROM 0)

-- 22012 division by zero
SELECT id / 0 FROM orders
SELECT log(1, 8)
SELECT 1 / 0
SELECT id % 0 FROM orders
SELECT amount / 0 FROM orders
SELECT amount % 0 FROM orders
SELECT 1.5::float8 / 0
SELECT div(amount, 0) FROM orders
SELECT interval '1 day' / 0
SELECT sum(id) / (count(*) - 30) FROM orders
SELECT 1 LIMIT 1 / 0

-- 22013 invalid preceding or following size
SELECT sum(id) OVER (ROWS -1 PRECEDING) FROM orders
SELECT sum(id) OVER (ORDER BY id RANGE -1 PRECEDING) FROM orders

-- 22014 invalid argument for ntile
SELECT ntile(0) OVER () FROM orders

-- 22015 interval field overflow
SELECT '9999999999 days'::interval
SELECT '10:70'::interval

-- 22016 invalid argument for nth value
SELECT nth_value(id, 0) OVER () FROM orders

-- 2201B invalid regular expression
SELECT 'a' ~ '('
SELECT customer ~ '[' FROM orders
SELECT customer ~ '*' FROM orders
SELECT customer ~ '[z-a]' FROM orders

-- 2201E invalid argument for logarithm
SELECT ln(0)
SELECT ln(-1.5)
SELECT ln(id - 1) FROM orders
SELECT log(0)
SELECT log(-2, 8)

-- 2201F invalid argument for power
SELECT sqrt(-1)
SELECT sqrt(-amount) FROM orders
SELECT power(0, -1)
SELECT power(-8.0, 0.5)

-- 2201W invalid row count in limit
SELECT 1 LIMIT -1

-- 2201X invalid row count in offset
SELECT 1 OFFSET -1

-- 22021 character not in repertoire
SELECT convert_from('\xff', 'UTF8')

-- 22023 invalid parameter value
SELECT '\xZZ'::bytea
SELECT '2026-01-01 10:00 Mars/Olympus'::timestamptz
SELECT at AT TIME ZONE 'Mars/Olympus' FROM orders
SELECT date_trunc('fortnight', at) FROM orders
SELECT extract(fortnight FROM at) FROM orders
SELECT split_part('a', ',', 0)
SELECT chr(-1)
SELECT regexp_replace('a', 'a', 'b', 'z')
SELECT regexp_match('a', 'a', 'g')
SELECT decode('!', 'base64')
SELECT decode('a', 'hex')
SELECT encode('a', 'nope')
SELECT format('%s')
SELECT format('%z', 1)
SELECT '"a"'::jsonb::int
SELECT '1'::jsonb::bool
SELECT jsonb_array_length('{}')
SELECT json_array_length('1')
SELECT jsonb_array_elements('1')
SELECT jsonb_object_keys('[]')
SELECT jsonb_build_object('a')
SELECT jsonb_build_object(NULL, 1)
SELECT json_build_object('a')
SELECT json_build_object(NULL, 1)
SELECT jsonb_object_agg(NULL::text, id) FROM orders
SELECT jsonb_set('1', '{a}', '1')
SELECT '1'::jsonb - 'a'
SELECT generate_series(1, 2, 0)
SELECT 1::numeric(0)
SELECT 'a'::varchar(0)
SET TimeZone = 'overflow'

-- 22025 invalid escape sequence
SELECT customer LIKE 'c\' FROM orders
SELECT 'a' LIKE 'a' ESCAPE 'xy'

-- 2202E array subscript error
SELECT json_object('{a}')

-- 22P02 invalid text representation
SELECT customer::int FROM orders
SELECT 'x'::int
SELECT 'x'::uuid
SELECT '{'::jsonb
SELECT 'glad'::mood
SELECT 'division by zero'::int
SELECT 'not supported'::mood
SELECT ''::int
SELECT '1.5'::bigint
SELECT 'x'::numeric
SELECT 'x'::float8
SELECT 'maybe'::bool
SELECT '{1,x}'::int[]
SELECT '1,2'::int[]
SELECT '{a'::json
SELECT '\9'::bytea
SELECT id = 'x' FROM orders
SELECT mood = 'glad' FROM orders
SELECT customer::mood FROM orders
SELECT customer::uuid FROM orders
SELECT customer::jsonb FROM orders
SELECT jsonb_set('[1]', '{a}', '1')
SELECT 1 LIMIT 'x'
SELECT * FROM jsonb_to_record('{"a": "x"}') AS r (a int)

-- 22P05 untranslatable character
SELECT '"\u0000"'::jsonb

-- 25P01 no active transaction
SAVEPOINT a

-- 26000 invalid statement name
EXECUTE nope

-- 34000 invalid cursor name
FETCH nope

-- 3F000 invalid schema name
SELECT 'nope'::regnamespace
SELECT nope.f(1)
SELECT 1::nope.t

-- 42601 syntax error
SELECT to_char(1, '9.9.9')
SELECT 'a'::text(5)
SELECT (1, 2) = (1, 2, 3)
SELECT (SELECT 1, 2)
SELECT id IN (SELECT 1, 2) FROM orders
SELECT ARRAY(SELECT 1, 2)
SELEC 1
SELECT 'a
SELECT (1
SELECT 1, FROM orders
SELECT *
SELECT 1 AS a "too complex"
SELECT id FROM orders ORDER BY 'a'
SELECT 1 LIMIT 1, 2
SELECT 1 UNION SELECT 1, 2
VALUES (1), (1, 2)
SELECT * FROM jsonb_to_record('{}')

-- 42701 duplicate column
SELECT * FROM orders JOIN revenue USING (customer, customer)

-- 42702 ambiguous column
SELECT id FROM orders a, orders b
SELECT overflow FROM (SELECT 1 AS overflow, 2 AS overflow) s
SELECT id AS overflow, at AS overflow FROM orders ORDER BY overflow

-- 42703 undefined column
SELECT o.nope FROM orders o
SELECT "out of range"
SELECT o."is too long for" FROM orders o
SELECT * FROM orders JOIN revenue USING (id)
COPY orders (nope) TO STDOUT

-- 42704 undefined object
SELECT 1::nope
SELECT 'nope'::regtype
SELECT current_setting('nope')
SELECT 1::"is ambiguous"
SELECT customer COLLATE "nope" FROM orders
SELECT 'nope'::regrole
SELECT rank() OVER nope FROM orders
SHOW overflow

-- 42712 duplicate alias
SELECT 1 FROM orders, orders
SELECT 1 FROM orders overflow, revenue overflow
WITH a AS (SELECT 1), a AS (SELECT 2) SELECT 1

-- 42725 ambiguous function
SELECT unnest(NULL)
SELECT sum('1') FROM orders
SELECT '1' + '2'

-- 42803 grouping error
SELECT customer, id FROM orders GROUP BY customer
SELECT id FROM orders WHERE count(*) > 1
SELECT sum(count(*)) FROM orders
SELECT id, count(*) FROM orders
SELECT grouping(id) FROM orders
SELECT sum(row_number() OVER ()) FROM orders
SELECT * FROM orders JOIN revenue ON count(*) > 1
SELECT count(*) FROM orders GROUP BY 1
SELECT customer FROM orders GROUP BY customer HAVING id > 1

-- 42804 datatype mismatch
SELECT id FROM orders WHERE id
SELECT 1 UNION SELECT true
SELECT id COLLATE "C" FROM orders
SELECT to_jsonb('a')
SELECT ARRAY[1, true]
SELECT id[1] FROM orders
SELECT tags[true] FROM orders
SELECT coalesce(id, customer) FROM orders
SELECT greatest(id, at) FROM orders
SELECT CASE WHEN id THEN 1 END FROM orders
SELECT CASE WHEN true THEN id ELSE customer END FROM orders
SELECT NOT id FROM orders
SELECT id AND true FROM orders
SELECT id IS TRUE FROM orders
SELECT * FROM orders JOIN revenue ON 1
SELECT 1 LIMIT true
VALUES (1), (true)

-- 42809 wrong object type
SELECT id = ANY (1) FROM orders
SELECT (id).x FROM orders
SELECT count()
SELECT lower(DISTINCT customer) FROM orders
SELECT lower(customer) FILTER (WHERE true) FROM orders
SELECT row_number()
SELECT lag(id) FROM orders
SELECT lower(customer) OVER () FROM orders

-- 42846 cannot coerce
SELECT at::int FROM orders
SELECT true::date
SELECT tags::int FROM orders

-- 42883 undefined function
SELECT nope(1)
SELECT lower(1)
SELECT 1 + true
SELECT id = customer FROM orders
SELECT overflow_count(1)
SELECT "division by zero"(1)
SELECT '1'::json = '1'::json
SELECT customer ->> 'a' FROM orders
SELECT id = ANY (tags) FROM orders
SELECT unnest(1)
SELECT length()
SELECT round(1.5::float8, 1)
SELECT now(1)
SELECT sum(customer) FROM orders
SELECT sum(*) FROM orders
SELECT count(id, id) FROM orders
SELECT max(true)
SELECT string_agg(id, ',') FROM orders
SELECT id == 1 FROM orders
SELECT id LIKE 'a' FROM orders
SELECT -customer FROM orders
SELECT at + 1 FROM orders
SELECT id IN (customer) FROM orders
SELECT nullif(id, customer) FROM orders
SELECT make_interval(nope => 1)
SELECT 'nope'::regproc
SELECT percentile_cont(0.5)
SELECT sum(id) WITHIN GROUP (ORDER BY id) FROM orders
SELECT nope() OVER () FROM orders
SELECT lag() OVER () FROM orders
SELECT id IN (SELECT 'a'::text) FROM orders
SELECT * FROM nope(1)
SELECT DISTINCT to_json(id) FROM orders

-- 42P01 undefined table
SELECT * FROM nope
SELECT * FROM nope.orders
SELECT x.id FROM orders o
SELECT 'nope'::regclass
SELECT nope.*
SELECT * FROM "division by zero"
SELECT orders.id FROM orders o
SELECT * FROM orders o, (SELECT o.id) s
COPY nope TO STDOUT

-- 42P02 undefined parameter
SELECT $1

-- 42P10 invalid column reference
SELECT id FROM orders ORDER BY 2
SELECT array_agg(DISTINCT id ORDER BY at) FROM orders
SELECT sum(id) OVER (ROWS id PRECEDING) FROM orders
SELECT * FROM orders o RIGHT JOIN LATERAL (SELECT o.id) s ON true
SELECT * FROM (SELECT 1) s (a, b)
SELECT id FROM orders GROUP BY 3
SELECT DISTINCT id FROM orders ORDER BY at
SELECT DISTINCT ON (id) id FROM orders ORDER BY at
WITH a (x, y) AS (SELECT 1) SELECT * FROM a

-- 42P18 indeterminate datatype
SELECT ARRAY[]

-- 42P20 windowing error
SELECT id FROM orders WHERE row_number() OVER () > 1
SELECT sum(rank() OVER ()) OVER () FROM orders
SELECT sum(id) OVER (RANGE 1 PRECEDING) FROM orders
SELECT sum(id) OVER (GROUPS 1 PRECEDING) FROM orders
SELECT sum(id) OVER (ROWS UNBOUNDED FOLLOWING) FROM orders
SELECT rank() OVER () FROM orders GROUP BY 1
SELECT rank() OVER w WINDOW w AS (), w AS ()

-- 54000 program limit exceeded
SELECT chr(0)
SELECT chr(9999999)
SELECT repeat('ab', 2000000000)

-- 55P02 cannot change parameter
SET server_version = 1
SELECT set_config('server_version', '1', false)
