-- Lists the collation of the database, and then that of each wanted column that has one: see the type usedCollation.
SELECT json_agg(c ORDER BY c.table, c.column) FROM (
  SELECT -1 AS table, '' AS column, '"default"' AS name, true AS deterministic, locale AS label, locale,
    j ->> 'datlocprovider' = 'i' AS icu, NULL::text[] AS sample
  FROM pg_database d, to_jsonb(d) j, coalesce(j ->> 'datlocale', j ->> 'daticulocale', datcollate::text) locale
  WHERE datname = current_database()
  UNION ALL
  SELECT t.n, a.attname::text, l.oid::regcollation::text, l.collisdeterministic, l.collname::text,
    coalesce(j ->> 'colllocale', j ->> 'colliculocale', l.collcollate::text), l.collprovider = 'i',
    CASE WHEN t.sampled AND a.atttypid IN ('text'::regtype, 'varchar'::regtype) AND getdatabaseencoding() = 'UTF8' THEN (
      SELECT histogram_bounds::text::text[] FROM pg_stats s
      WHERE (s.schemaname, s.tablename, s.attname) = (n.nspname, r.relname, a.attname)
        AND octet_length(histogram_bounds::text) < 8192
      LIMIT 1) END
  FROM (VALUES %s) t (n, oid, columns, sampled)
  JOIN pg_class r ON r.oid = t.oid
  JOIN pg_namespace n ON n.oid = r.relnamespace
  JOIN pg_attribute a ON a.attrelid = t.oid AND a.attname = ANY (t.columns)
  JOIN pg_collation l ON l.oid = a.attcollation,
  to_jsonb(CASE WHEN l.collprovider <> 'd' THEN l END) j) c
