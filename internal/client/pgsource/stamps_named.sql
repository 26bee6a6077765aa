-- The stamps of a database's views and functions: see the type namedStamps. It locks no table or view.
WITH schemas AS (
  SELECT oid, nspname FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'
)
SELECT json_build_object(
  'views', (
    -- Renaming a column of a view leaves its rule as it is.
    SELECT json_agg(json_build_object('schema', n.nspname, 'name', c.relname, 'stamp', (r.oid, r.xmin,
      (SELECT sum(a.xmin::text::int8) FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0))::text))
    FROM pg_rewrite r JOIN pg_class c ON c.oid = r.ev_class JOIN schemas n ON n.oid = c.relnamespace
    WHERE r.ev_class >= 16384 AND r.ev_type = '1'),
  'functions', (
    SELECT json_agg(f) FROM (
      SELECT n.nspname AS schema, p.proname AS name, string_agg((p.oid, p.xmin)::text, '' ORDER BY p.oid) AS stamp
      FROM pg_proc p JOIN schemas n ON n.oid = p.pronamespace WHERE p.oid >= 16384 GROUP BY 1, 2) f))
