-- The stamps of the views and functions that have one of some names: see the type namedStamps. It locks no table or view.
SELECT json_build_object(
  'views', (
    -- Renaming a column of a view leaves its rule as it is.
    SELECT json_agg(json_build_object('schema', n.nspname, 'name', c.relname, 'stamp', (r.oid, r.xmin,
      (SELECT sum(a.xmin::text::int8) FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0))::text))
    FROM pg_rewrite r JOIN pg_class c ON c.oid = r.ev_class JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relname = ANY ($names) AND c.oid >= 16384 AND r.ev_type = '1'),
  'functions', (
    SELECT json_agg(f) FROM (
      SELECT n.nspname AS schema, p.proname AS name, string_agg((p.oid, p.xmin)::text, '' ORDER BY p.oid) AS stamp
      FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
      WHERE p.proname = ANY ($names) AND p.oid >= 16384 GROUP BY 1, 2) f))
