-- There are customers without orders, orders without a customer, nulls and ties. The tags have duplicates.
CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, city text);
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int, items text[]);
CREATE TABLE tags (id int, tag text);
INSERT INTO customers VALUES (1, 'Ann', 'Oslo'), (2, 'Bo', 'Oslo'), (3, 'Cy', 'Rome'), (4, 'Di', NULL);
INSERT INTO orders VALUES
  (10, 1, 5, ARRAY['pen', 'ink']), (11, 1, 20, '{}'), (12, 1, 20, NULL), (13, 2, NULL, '{pen}'), (14, NULL, 7, '{cup}'),
  (15, 9, 1, NULL);
INSERT INTO tags VALUES (1, 'new'), (1, 'new'), (2, 'vip'), (NULL, 'lost'), (5, NULL);

CREATE TYPE pair AS (n int, s text);
CREATE TYPE parcel AS (p pair, price numeric(6,2), paid boolean, sent date, labels text[], doc jsonb);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE users (id int PRIMARY KEY, mail citext, p pair);
INSERT INTO users VALUES
  (1, 'Ann@x', '(1,"a ""b""")'), (2, 'ann@X', '(,)'),
  (3, 'Zoe@y', '(3,)'::pair), (4, 'bo@y', '(4,"")'), (5, NULL, NULL);

CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql AS 'SELECT 0';
CREATE OR REPLACE FUNCTION twice(integer) RETURNS int LANGUAGE sql AS 'SELECT 2 * $1';
CREATE FUNCTION twice(s text) RETURNS varchar(3) RETURN s || twice.s;
CREATE FUNCTION half(x numeric(2,1)) RETURNS int BEGIN ATOMIC SELECT x / 2; END;
CREATE FUNCTION or_zero(x int) RETURNS int RETURN coalesce(x, 0);
CREATE FUNCTION strict_zero(x int) RETURNS int STRICT RETURN 100 / or_zero(x);
CREATE FUNCTION greet(who text, word text DEFAULT 'Hi', mark text = '!') RETURNS text LANGUAGE plpgsql AS $body$
BEGIN -- a comment; with a semicolon
  RETURN word || ' ' || $1 || mark;
END
$body$;
CREATE FUNCTION digits(s text) RETURNS int LANGUAGE plpgsql AS 'declare begin return s || ''0''; end;';
CREATE FUNCTION checked(x positive) RETURNS positive RETURN x - 1;
CREATE FUNCTION head(anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT $1[1]';
CREATE FUNCTION total(VARIADIC xs int[]) RETURNS int LANGUAGE sql AS 'SELECT sum(x) FROM unnest(xs) x';
CREATE FUNCTION first_of(text[]) RETURNS text LANGUAGE sql AS 'SELECT unnest($1)';
CREATE FUNCTION spent(who int) RETURNS bigint LANGUAGE sql AS 'SELECT sum(amount) FROM orders WHERE customer = who';
CREATE FUNCTION latest(id int) RETURNS int LANGUAGE sql
  AS 'SELECT id FROM orders WHERE customer = latest.id ORDER BY id DESC';
CREATE FUNCTION shares(n int) RETURNS int STRICT LANGUAGE sql AS 'SELECT sum(amount / coalesce(n, 0)) FROM orders';
CREATE FUNCTION only_order(who int) RETURNS int LANGUAGE plpgsql
  AS 'BEGIN RETURN (SELECT id FROM orders WHERE customer = who); END';
CREATE FUNCTION orders_of(int) RETURNS SETOF orders LANGUAGE sql
  AS 'SELECT * FROM orders WHERE customer = $1 ORDER BY id DESC';
CREATE FUNCTION upto(n int) RETURNS TABLE (i int, square int) STRICT LANGUAGE plpgsql
  AS 'BEGIN RETURN QUERY SELECT g, g * g FROM generate_series(1, coalesce(n, 1)) g; END';
CREATE FUNCTION first_order(who int, OUT id bigint, OUT amount int) LANGUAGE sql
  AS 'SELECT id, amount FROM orders WHERE customer = who ORDER BY id';
CREATE FUNCTION next_pair(p pair) RETURNS pair LANGUAGE sql AS 'SELECT ROW(p.n + 1, $1.s)::pair';
CREATE FUNCTION round(float8, int) RETURNS float8 RETURN round($1::numeric, $2);
CREATE FUNCTION sign(int) RETURNS text RETURN 'own';
CREATE FUNCTION reverse(text) RETURNS text RETURN 'own';
CREATE SCHEMA other;
CREATE FUNCTION old_name(int) RETURNS int RETURN 7;
CREATE VIEW sevens AS SELECT old_name(n) FROM (VALUES (1), (NULL)) v(n);
ALTER FUNCTION old_name RENAME TO seven;
ALTER FUNCTION seven(int) SET SCHEMA other;
ALTER FUNCTION other.seven(int) STRICT;
CREATE FUNCTION via_path() RETURNS int SET search_path = other LANGUAGE sql AS 'SELECT seven(1)';
CREATE FUNCTION dropped() RETURNS int RETURN 1;
CREATE VIEW dropped_too AS SELECT dropped();
DROP FUNCTION dropped() CASCADE;
CREATE DOMAIN small AS int CHECK (twice(VALUE) < 9);
CREATE FUNCTION place() RETURNS text RETURN 'public';
CREATE FUNCTION other.place() RETURNS text RETURN 'other';
CREATE FUNCTION inner_place() RETURNS text LANGUAGE sql AS 'SELECT place()';
CREATE FUNCTION outer_place() RETURNS text SET search_path = other, public LANGUAGE sql AS 'SELECT inner_place()';
CREATE FUNCTION parsed_place() RETURNS text SET search_path = other RETURN place();
CREATE TYPE kind AS ENUM ('x');
CREATE TYPE other.kind AS ENUM ('x');
CREATE FUNCTION schema_of(public.kind) RETURNS text RETURN 'public';
CREATE FUNCTION schema_of(other.kind) RETURNS text RETURN 'other';
