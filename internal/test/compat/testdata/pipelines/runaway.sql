-- A view that is suspended, and a sink that is held, while many people have the same phone number.
SET view_timeout = '100ms';
SET ledger.retention.age = '0s';

CREATE TABLE people (id bigint PRIMARY KEY, phone text, gone boolean)
  WITH (connector = 'file', paths = 'in/people.jsonl', format = 'json', remove = 'gone');

CREATE MATERIALIZED VIEW headcount AS SELECT count(*) FROM people;
CREATE MATERIALIZED VIEW duplicates AS
  SELECT a.id, b.id AS other FROM people a JOIN people b ON a.phone = b.phone AND a.id <> b.id;
CREATE TABLE pairs WITH (connector = 'sqlite', path = 'out.db', table = 'pairs', create_table = true) AS
  SELECT * FROM duplicates;
