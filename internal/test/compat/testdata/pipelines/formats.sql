-- A file in CSV with empty cells, and sinks in CSV and Parquet with local times, dates and decimals. The source has no
-- lateness, so the watermark waits until the file has been read.
SET batch.max_records = 2;
SET ledger.retention.age = '0s';
SET timezone = 'Europe/Berlin';
SET window_retention = '36500d';

CREATE TABLE orders (id bigint, note text, amount numeric(10,2), due date, packed timestamp, at timestamptz)
  WITH (connector = 'file', paths = 'in/*.csv', format = 'csv', event_time = 'at', idle = '36500d');

CREATE MATERIALIZED VIEW notes AS SELECT note, count(*) AS n, count(amount) AS amounts FROM orders GROUP BY note;
CREATE MATERIALIZED VIEW periods AS
  SELECT window_start, sum(amount) AS amount FROM orders, tumble(at, interval '10 minutes') GROUP BY 1;

CREATE TABLE copied WITH (connector = 'file', dir = 'out/copied', format = 'csv') AS
  SELECT id, note, nullif(note, '') AS remark, amount FROM orders;
CREATE TABLE lake WITH (connector = 'file', dir = 'out/lake', format = 'parquet') AS SELECT * FROM orders;
