-- Lists the privileges of some roles on some objects: see the type Role. It locks no table or view.
-- The parameters are replaced as text.
WITH relations AS MATERIALIZED (
  SELECT c.oid, c.relnamespace, schema, name FROM unnest($schemas, $names) needed (schema, name)
  JOIN pg_namespace n ON n.nspname = schema JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = name
), schemas AS MATERIALIZED (
  SELECT oid, nspname FROM pg_namespace WHERE oid IN (
    SELECT relnamespace FROM relations
    UNION ALL SELECT pronamespace FROM pg_proc WHERE oid = ANY ($functions)
    UNION ALL SELECT typnamespace FROM pg_type WHERE oid = ANY ($types))
)
SELECT coalesce(json_object_agg(r.oid, json_build_object(
  'name', r.rolname,
  'schemas', (SELECT json_agg(nspname ORDER BY nspname) FROM schemas n WHERE has_schema_privilege(r.oid, n.oid, 'USAGE')),
  'functions', (SELECT json_agg(f::int8 ORDER BY f) FROM unnest($functions) f WHERE has_function_privilege(r.oid, f, 'EXECUTE')),
  'relations', (
    SELECT json_agg(json_build_object('schema', schema, 'name', name,
      'except', CASE WHEN NOT has_table_privilege(r.oid, c.oid, 'SELECT') THEN (
        SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND NOT has_column_privilege(r.oid, c.oid, attnum, 'SELECT')) END
      ) ORDER BY schema, name)
    FROM relations c WHERE has_any_column_privilege(r.oid, c.oid, 'SELECT')))), '{}')
FROM pg_roles r WHERE r.oid = ANY ($roles)
