-- The operators that keep rows until a clock has passed them. All limits in batch time are a century, so that the
-- results do not depend on the date of the run.
SET batch.max_records = 100;
SET ledger.retention.age = '0s';
SET window_retention = '36500d';

CREATE TABLE events (id bigint NOT NULL, kind text NOT NULL, "user" text NOT NULL, item bigint NOT NULL, at timestamptz)
  WITH (connector = 'file', paths = 'in/events.jsonl', format = 'json', event_time = 'at', lateness = '2m',
        idle = '36500d');

CREATE TABLE by_event (id bigint, "user" text, at timestamptz)
  WITH (connector = 'file', paths = 'in/retries.jsonl', format = 'json', event_time = 'at', lateness = '2m',
        idle = '36500d', dedup.by = 'user', dedup.ttl = '30m');
CREATE TABLE by_batch (id bigint, "user" text)
  WITH (connector = 'file', paths = 'in/retries.jsonl', format = 'json',
        dedup.by = 'user', dedup.ttl = '36500d', dedup.ttl_by = 'batch');
CREATE MATERIALIZED VIEW first_by_event AS SELECT id FROM by_event;
CREATE MATERIALIZED VIEW first_by_batch AS SELECT id FROM by_batch;

-- The prices lag behind the events. The rates are further ahead of them than their history is long.
CREATE TABLE prices (item bigint PRIMARY KEY, id bigint, gone boolean, at timestamptz)
  WITH (connector = 'file', paths = 'in/prices.jsonl', format = 'json', event_time = 'at', lateness = '2m',
        idle = '36500d', history = '10m', remove = 'gone');
CREATE TABLE rates (item bigint PRIMARY KEY, id bigint, at timestamptz)
  WITH (connector = 'file', paths = 'in/rates.jsonl', format = 'json', event_time = 'at', lateness = '2m',
        idle = '36500d', history = '10m');
CREATE MATERIALIZED VIEW found_prices AS
  SELECT e.id, p.id AS price FROM events e LEFT JOIN prices FOR SYSTEM_TIME AS OF e.at AS p ON p.item = e.item;
CREATE MATERIALIZED VIEW found_rates AS
  SELECT e.id, r.id AS rate FROM events e JOIN rates FOR SYSTEM_TIME AS OF e.at AS r ON r.item = e.item;

CREATE VIEW visits AS SELECT * FROM events WHERE kind = 'visit';
CREATE VIEW buys AS SELECT * FROM events WHERE kind = 'buy';
CREATE MATERIALIZED VIEW pairs AS
  SELECT v.id, b.id AS buy FROM visits v JOIN buys b
    ON b."user" = v."user" AND b.at BETWEEN v.at - interval '10 minutes' AND v.at + interval '10 minutes';
CREATE MATERIALIZED VIEW pairs_or_alone AS
  SELECT v.id, b.id AS buy FROM visits v LEFT JOIN buys b
    ON b."user" = v."user" AND b.at BETWEEN v.at - interval '5 minutes' AND v.at + interval '10 minutes';
CREATE MATERIALIZED VIEW alone AS
  SELECT id FROM visits v WHERE NOT EXISTS (
    SELECT FROM buys b WHERE b."user" = v."user" AND b.at BETWEEN v.at AND v.at + interval '10 minutes');

CREATE MATERIALIZED VIEW sessions AS
  SELECT "user", since, count(*) AS n, sum(id) AS ids
  FROM (SELECT *, session_start(at, interval '10 minutes') OVER (PARTITION BY "user") AS since FROM events) e
  GROUP BY "user", since;

CREATE MATERIALIZED VIEW audience AS
  SELECT window_start, kind, count(DISTINCT "user") AS users, count(DISTINCT id / 20) AS blocks
  FROM events, hop(at, interval '5 minutes', interval '15 minutes') GROUP BY 1, 2;

CREATE TABLE frames
  WITH (connector = 'sqlite', path = 'out.db', table = 'frames', create_table = true, emit = 'final') AS
  SELECT id, sum(id) OVER (PARTITION BY "user" ORDER BY at RANGE interval '10 minutes' PRECEDING) AS ids FROM events;

CREATE VIEW periods AS
  SELECT window_start AS since, count(*) AS n FROM events, tumble(at, interval '7 minutes') WHERE kind = 'buy' GROUP BY 1;
CREATE TABLE growth WITH (connector = 'file', dir = 'out/growth', emit = 'final') AS
  SELECT since, n, n - lag(n) OVER (ORDER BY since) AS change FROM periods;
