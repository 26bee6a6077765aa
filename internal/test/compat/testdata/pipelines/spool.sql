-- Reads a directory whose files are deleted once they have been read. The ledger is short, so that a replay does not
-- need those files.
SET batch.max_records = 50;
SET ledger.retention.age = '0s';
SET ledger.retention.batches = 4;

CREATE TABLE lines (file bigint NOT NULL, line bigint NOT NULL)
  WITH (connector = 'file', paths = 'in/*.jsonl', format = 'json');

CREATE MATERIALIZED VIEW files AS SELECT file, count(*) AS n FROM lines GROUP BY file;
