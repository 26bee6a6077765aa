-- A part of catalog.sql: a digest of all that the description of the table c depends on. It calls the same functions
-- for names and privileges, because those do not read the statement's snapshot.
WITH RECURSIVE tree (oid, link) AS (
  SELECT c.oid, ''
  UNION ALL SELECT inhrelid, i.xmin::text FROM tree JOIN pg_inherits i ON inhparent = tree.oid
), types (oid) AS (
  SELECT atttypid FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND atttypid >= 16384
  UNION
  SELECT unnest(ARRAY[y.typbasetype, y.typelem]
    || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0)
    || ARRAY(SELECT rngsubtype FROM pg_range WHERE y.oid IN (rngtypid, rngmultitypid)))
  FROM types JOIN pg_type y USING (oid)
)
SELECT sum(hashtextextended(item, 0))::text FROM (
  SELECT concat(wanted.columns, has_schema_privilege(n.oid, 'USAGE'), has_table_privilege(c.oid, 'SELECT'),
    pg_has_role(c.relowner, 'USAGE'), row_security_active(c.oid),
    (SELECT concat(oid, ' ', pg_postmaster_start_time()) FROM pg_database WHERE datname = current_database()),
    (SELECT sum(hashoidextended(oid, xmin::text::int8)) FROM pg_attrdef WHERE adrelid = c.oid))
  UNION ALL
  SELECT concat_ws(' ', p.oid, p.xmin, p.oid::regclass, p.reltuples, tree.link,
    (SELECT sum(hashint2extended(attnum, xmin::text::int8)) FROM pg_attribute WHERE attrelid = p.oid AND attnum > 0),
    (SELECT sum(hashoidextended(indexrelid, xmin::text::int8)) FROM pg_index WHERE indrelid = p.oid),
    (SELECT sum(hashoidextended(oid, xmin::text::int8)) FROM pg_constraint WHERE conrelid = p.oid))
  FROM tree JOIN pg_class p USING (oid)
  UNION ALL
  SELECT concat_ws(' ', y.oid, y.xmin, y.oid::regtype,
    (SELECT sum(hashoidextended(oid, xmin::text::int8)) FROM pg_enum WHERE enumtypid = y.oid),
    (SELECT sum(hashint2extended(attnum, xmin::text::int8)) FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0))
  FROM types JOIN pg_type y USING (oid)) items (item)
