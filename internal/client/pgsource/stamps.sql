-- Summarizes the definitions of a database as one document: see the type Stamps. It locks no table or view.
WITH schemas AS (
  SELECT oid, nspname FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'
), relations AS MATERIALIZED (
  SELECT c.*, n.nspname FROM pg_class c JOIN schemas n ON n.oid = c.relnamespace
  WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'v', 'm', 'c', 'f') AND c.relname <> ALL ('{$own}')
), rest (item) AS (
  -- TRUNCATE and REFRESH write a new row of pg_class, so its xmin says too much.
  SELECT (oid, nspname, relname, relowner, relacl, reloptions, relrowsecurity, relforcerowsecurity, relreplident,
    relpersistence)::text FROM relations
  UNION ALL SELECT (attrelid, attnum, xmin)::text FROM pg_attribute
    WHERE attrelid >= 16384 AND attnum > 0 AND attrelid IN (SELECT oid FROM relations)
  UNION ALL SELECT (indexrelid, indisvalid, indisreplident, indisprimary)::text FROM pg_index
    WHERE indrelid IN (SELECT oid FROM relations)
  UNION ALL SELECT (oid, xmin)::text FROM pg_attrdef WHERE adrelid IN (SELECT oid FROM relations)
  UNION ALL SELECT (inhrelid, inhparent)::text FROM pg_inherits
  UNION ALL SELECT (oid, xmin)::text FROM pg_type WHERE oid >= 16384 AND typtype IN ('e', 'd')
  UNION ALL SELECT (oid, xmin)::text FROM pg_enum
  UNION ALL SELECT (oid, xmin)::text FROM pg_constraint WHERE contypid >= 16384
  UNION ALL SELECT (oid, xmin)::text FROM pg_cast WHERE oid >= 16384
  UNION ALL SELECT (oid, xmin)::text FROM pg_operator WHERE oid >= 16384
  UNION ALL SELECT (oid, pubname)::text FROM pg_publication
  UNION ALL SELECT (objid, refobjid)::text FROM pg_depend WHERE refclassid = 'pg_publication'::regclass
  UNION ALL SELECT (oid, nspname)::text FROM schemas
  UNION ALL SELECT (oid, rolsuper, rolbypassrls, ARRAY(
      SELECT g.oid FROM pg_roles g WHERE NOT r.rolsuper AND pg_has_role(r.oid, g.oid, 'USAGE') ORDER BY 1))::text
    FROM pg_roles r WHERE rolname = current_user
      OR oid IN (SELECT relowner FROM relations UNION SELECT proowner FROM pg_proc WHERE oid >= 16384)
  UNION ALL SELECT (setrole, setconfig)::text FROM pg_db_role_setting
    WHERE setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database())
)
SELECT json_build_object(
  'system', (SELECT system_identifier::text FROM pg_control_system()),
  'database', current_database(),
  'timeline', ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int,
  'named', ($named),
  'rest', (SELECT sum(hashtextextended(item, 0))::text FROM rest))
