-- The database that migrations.txt changes. The views of the schema reports are followed.
CREATE SCHEMA reports; CREATE SCHEMA sales; CREATE SCHEMA kinds; CREATE SCHEMA other;
GRANT USAGE ON SCHEMA sales TO $reader;
CREATE TYPE kinds.status AS ENUM ('open', 'paid');
CREATE TYPE place AS (city text, since kinds.status[]);
CREATE FUNCTION is_positive(int) RETURNS bool IMMUTABLE RETURN $1 > 0;
CREATE FUNCTION twice(int) RETURNS int IMMUTABLE RETURN $1 * 2;
CREATE DOMAIN quantity AS int CHECK (is_positive(VALUE));
CREATE TABLE sales.orders (id int PRIMARY KEY, amount quantity, status kinds.status, address place, note varchar(5),
  doubled int GENERATED ALWAYS AS (twice(id)) STORED);
CREATE TABLE events (id int PRIMARY KEY, n int NOT NULL) PARTITION BY RANGE (id);
CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (0) TO (10);
CREATE TABLE rates (id int PRIMARY KEY, percent int NOT NULL);
CREATE TABLE other.unread (id int PRIMARY KEY);
SET check_function_bodies = off;
CREATE FUNCTION rate() RETURNS int LANGUAGE sql AS 'SELECT abs(max(percent)) + bonus() FROM rates, "Extra Rates"';
CREATE VIEW other.beneath AS SELECT id, amount, (address).city FROM sales.orders WHERE status = 'paid';
CREATE VIEW reports.paid AS SELECT id, amount * rate() AS tax FROM other.beneath;
CREATE MATERIALIZED VIEW reports.counted AS SELECT count(n) FROM events;
CREATE VIEW other.unfollowed AS TABLE other.unread;
GRANT SELECT ON sales.orders, events, rates TO $reader, $group;
GRANT $group TO $owner;
ALTER VIEW other.beneath OWNER TO $owner;
ALTER VIEW reports.paid OWNER TO $owner;
CREATE PUBLICATION watched FOR TABLE sales.orders, events;
