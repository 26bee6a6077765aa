-- Windows that late rows correct, and windows that are hidden while they are open. Only the scores have late records.
-- The limits in batch time are a century, so that the results do not depend on the date of the run.
SET ledger.retention.age = '0s';
SET window_retention = '36500d';

CREATE TABLE scores (id bigint NOT NULL, team text NOT NULL, points bigint NOT NULL, at timestamptz)
  WITH (connector = 'file', paths = 'in/scores.jsonl', format = 'json', event_time = 'at', lateness = '0s',
        idle = '36500d');

CREATE MATERIALIZED VIEW board WITH (allowed_lateness = '30m') AS
  SELECT team, window_start AS since, sum(points) AS points, window_timing() AS timing
  FROM scores, tumble(at, interval '10 minutes') GROUP BY 1, 2;

CREATE MATERIALIZED VIEW variety WITH (allowed_lateness = '30m') AS
  SELECT window_start AS since, count(*) AS n, count(DISTINCT points) AS kinds
  FROM scores, hop(at, interval '5 minutes', interval '20 minutes') GROUP BY 1;

CREATE MATERIALIZED VIEW rallies WITH (allowed_lateness = '30m') AS
  SELECT team, since, sum(points) AS points
  FROM (SELECT *, session_start(at, interval '4 minutes') OVER (PARTITION BY team) AS since FROM scores) s
  GROUP BY team, since;

CREATE MATERIALIZED VIEW hours WITH (allowed_lateness = '30m', early_results = '36500d') AS
  SELECT team, window_start AS since, sum(points) AS points FROM scores, tumble(at, interval '1 hour') GROUP BY 1, 2;

-- None of these scores is late.
CREATE MATERIALIZED VIEW finals WITH (emit = 'final') AS
  SELECT window_start AS since, sum(points) AS points
  FROM scores, hop(at, interval '5 minutes', interval '1 hour') WHERE id > 40 GROUP BY 1;

CREATE TABLE audit WITH (connector = 'file', dir = 'out/audit', changes.op = 'op') AS SELECT * FROM board;
CREATE TABLE standings
  WITH (connector = 'sqlite', path = 'out.db', table = 'standings', create_table = true, key = 'team, since') AS
  SELECT * FROM board;

CREATE TABLE sales (id bigint NOT NULL, team text NOT NULL, points bigint NOT NULL, at timestamptz)
  WITH (connector = 'file', paths = 'in/sales.jsonl', format = 'json', event_time = 'at', lateness = '0s',
        idle = '36500d', dedup.by = 'id', dedup.ttl = '10m');

CREATE MATERIALIZED VIEW revenue WITH (allowed_lateness = '30m') AS
  SELECT window_start AS since, sum(points) AS points FROM sales, tumble(at, interval '10 minutes') GROUP BY 1;

CREATE MATERIALIZED VIEW last_hour WITH (emit = 'final') AS
  SELECT team, window_start AS since, sum(points) AS points, min(points) AS least, count(DISTINCT points) AS kinds
  FROM sales, hop(at, interval '5 minutes', interval '1 hour') GROUP BY 1, 2;

CREATE MATERIALIZED VIEW visits WITH (emit = 'final') AS
  SELECT team, since, count(*) AS n
  FROM (SELECT *, session_start(at, interval '7 minutes') OVER (PARTITION BY team) AS since FROM sales) s
  GROUP BY team, since;
