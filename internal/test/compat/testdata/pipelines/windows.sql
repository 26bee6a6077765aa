-- Windows whose rows change while they are open, in views and in both kinds of sink. The limits in batch time are a
-- century, so that the results do not depend on the date of the run.
SET batch.max_records = 100;
SET ledger.retention.age = '0s';
SET window_retention = '36500d';

CREATE TABLE events (id bigint NOT NULL, kind text NOT NULL, "user" text NOT NULL, item bigint NOT NULL, at timestamptz)
  WITH (connector = 'file', paths = 'in/events.jsonl', format = 'json', event_time = 'at', lateness = '2m',
        idle = '36500d');

CREATE MATERIALIZED VIEW so_far WITH (emit = 'updates') AS
  SELECT item, window_start AS since, count(*) AS n, sum(id) AS ids, count(DISTINCT "user") AS users
  FROM events, tumble(at, interval '7 minutes') GROUP BY 1, 2;
CREATE MATERIALIZED VIEW busy AS SELECT item, since, n FROM so_far WHERE n > 12;

CREATE MATERIALIZED VIEW sliding WITH (emit = 'updates') AS
  SELECT kind, window_start AS since, max(id) AS last
  FROM events, hop(at, interval '5 minutes', interval '15 minutes') GROUP BY 1, 2;

CREATE MATERIALIZED VIEW sessions WITH (emit = 'updates') AS
  SELECT item, since, count(*) AS n
  FROM (SELECT *, session_start(at, interval '1 minute') OVER (PARTITION BY item) AS since FROM events) e
  GROUP BY item, since;

CREATE TABLE audit WITH (connector = 'file', dir = 'out/audit', changes.op = 'op') AS SELECT * FROM so_far;
CREATE TABLE periods
  WITH (connector = 'sqlite', path = 'out.db', table = 'periods', create_table = true, key = 'item, since') AS
  SELECT * FROM so_far;
