-- The views of the schema reports belong to $ann, unless they are given to $bob. Each function is evaluated for a row.
CREATE SCHEMA reports; CREATE SCHEMA auth; CREATE SCHEMA inside;
CREATE TABLE users (id int PRIMARY KEY, name text, secret text, size int GENERATED ALWAYS AS (length(secret)) STORED);
CREATE TABLE auth.users (id int PRIMARY KEY, name text);
CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child () INHERITS (parent);
CREATE TYPE auth.level AS ENUM ('low');
INSERT INTO users VALUES (1, 'a', 's'); INSERT INTO auth.users VALUES (1, 'b');

-- Columns
CREATE VIEW reports.counted AS SELECT count(*) FROM users;
CREATE VIEW reports.generated AS SELECT size FROM users;
CREATE VIEW reports.unused_column AS SELECT id FROM (SELECT * FROM users) u;
CREATE VIEW reports.row_of_other AS SELECT to_jsonb(a) FROM auth.users a JOIN users u USING (id);
CREATE FUNCTION names() RETURNS text LANGUAGE sql AS 'SELECT min(name) FROM users -- not the secret';
CREATE FUNCTION renamed() RETURNS text LANGUAGE sql AS 'SELECT min(name) FROM users u (id, secret, name)';
CREATE FUNCTION starred() RETURNS bool LANGUAGE sql AS 'SELECT EXISTS (SELECT * FROM users)';
CREATE FUNCTION whole() RETURNS bigint LANGUAGE sql AS 'SELECT count(u) FROM users u';
CREATE FUNCTION joined() RETURNS bigint LANGUAGE sql AS $$SELECT count(*) FROM users NATURAL JOIN (SELECT 's' secret) s$$;
CREATE FUNCTION join_alias() RETURNS text LANGUAGE sql AS 'SELECT j.secret FROM (users CROSS JOIN (SELECT 1) o) j';
CREATE FUNCTION sorted() RETURNS int LANGUAGE sql AS 'SELECT id FROM users ORDER BY secret';
CREATE FUNCTION grouped() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM users GROUP BY secret';
CREATE FUNCTION correlated() RETURNS text LANGUAGE sql AS 'SELECT (SELECT secret) FROM users';

-- Words that name no table
CREATE FUNCTION argument(users int = 1, parent int = 2) RETURNS int LANGUAGE sql AS 'SELECT users + parent';
CREATE FUNCTION common() RETURNS int LANGUAGE sql AS 'WITH users AS (SELECT 1 AS names) SELECT names FROM users';
CREATE FUNCTION early() RETURNS int LANGUAGE sql AS 'SELECT 1 AS over_early';
CREATE TABLE keyless (n int);
CREATE FUNCTION inside.total() RETURNS bigint RETURN (SELECT count(*) FROM keyless);
CREATE FUNCTION aliased() RETURNS int LANGUAGE sql AS 'SELECT 1 AS total';
CREATE FUNCTION inside.typed() RETURNS SETOF auth.users LANGUAGE sql AS $$SELECT 1, 'c'$$;
CREATE VIEW reports.typed AS SELECT * FROM inside.typed();

-- Schemas
CREATE FUNCTION qualified() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT name FROM auth.users); END';
CREATE FUNCTION atomic() RETURNS text RETURN (SELECT name FROM auth.users);
CREATE FUNCTION own_path() RETURNS text LANGUAGE sql SET search_path = auth AS 'SELECT name FROM users';
CREATE FUNCTION passed_path() RETURNS text LANGUAGE sql SET search_path = auth AS 'SELECT public.names()';
CREATE FUNCTION no_path() RETURNS text LANGUAGE sql SET search_path = '' AS 'SELECT public.names()';
CREATE FUNCTION casts() RETURNS text LANGUAGE sql AS $$SELECT 'low'::auth.level::text$$;
CREATE FUNCTION auth.pick(int) RETURNS int RETURN 1;
CREATE FUNCTION auth.pick(text) RETURNS text RETURN (SELECT secret FROM users);
CREATE FUNCTION picks_int() RETURNS int LANGUAGE sql AS 'SELECT auth.pick(1)';
CREATE FUNCTION picks_text() RETURNS text LANGUAGE sql AS $$SELECT auth.pick('a')$$;

-- Roles
CREATE VIEW inside.of_bob AS SELECT name FROM auth.users;
CREATE VIEW inside.calling AS SELECT names();
CREATE VIEW reports.invoked $invoker AS SELECT secret FROM users;
CREATE VIEW inside.between AS TABLE reports.invoked;
CREATE VIEW reports.over_bob AS TABLE inside.of_bob;
CREATE VIEW reports.over_calling AS TABLE inside.calling;
CREATE VIEW reports.over_invoked AS TABLE inside.between;
CREATE FUNCTION definer() RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = auth, pg_temp AS 'SELECT name FROM users';
CREATE FUNCTION definer_call() RETURNS text SECURITY DEFINER RETURN names();
CREATE FUNCTION definer_view() RETURNS text LANGUAGE sql SECURITY DEFINER AS 'TABLE reports.over_invoked';
CREATE FUNCTION definer_default(n int = auth.pick(1)) RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT n';
CREATE VIEW reports.definer_argument AS SELECT definer_default(length(names()));
CREATE MATERIALIZED VIEW reports.refreshed AS SELECT qualified();

DO $$ DECLARE o record; BEGIN
  FOR o IN SELECT proname, prosecdef FROM pg_proc WHERE pronamespace = 'public'::regnamespace LOOP
    EXECUTE format('CREATE VIEW reports.%I AS SELECT %I()', 'f_' || o.proname, o.proname);
    IF o.prosecdef THEN EXECUTE format('ALTER FUNCTION %I OWNER TO $bob', o.proname); END IF;
  END LOOP;
  CREATE VIEW reports.over_early AS TABLE reports.f_early;
  FOR o IN SELECT oid::regclass, relnamespace FROM pg_class WHERE relkind IN ('v', 'm') AND oid >= 16384 LOOP
    EXECUTE format('ALTER TABLE %s OWNER TO %s', o.oid, CASE o.relnamespace WHEN 'inside'::regnamespace THEN '$bob' ELSE '$ann' END);
  END LOOP;
END $$;
ALTER VIEW reports.invoked OWNER TO $bob;
GRANT USAGE ON SCHEMA reports TO PUBLIC;
GRANT SELECT ON ALL TABLES IN SCHEMA reports TO PUBLIC;
REVOKE EXECUTE ON FUNCTION names, definer, auth.pick(int) FROM PUBLIC;
