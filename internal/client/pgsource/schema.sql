-- Describes the tables and types of a database as one document: see the type Schema, and scope.limit.
WITH RECURSIVE tables AS (
  SELECT c.oid, n.nspname, c.relname, c.relowner, c.relrowsecurity, c.relforcerowsecurity, c.relkind, c.reltuples
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
    AND c.oid $is_wanted_relation
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
), declarable AS (
  -- The enums, domains and composite types, but not the row types of tables.
  SELECT y.oid FROM pg_type y LEFT JOIN pg_class c ON c.oid = y.typrelid
  WHERE y.oid $is_wanted_type AND (y.typtype IN ('e', 'd') OR c.relkind = 'c')
), of_columns (oid) AS (
  SELECT DISTINCT atttypid FROM pg_attribute JOIN tables ON oid = attrelid WHERE attnum > 0 AND NOT attisdropped
), uses (type, used, depth) AS (
  -- Each type uses itself, and the types of its elements, of its domain's values and of its fields.
  SELECT oid, oid, 0 FROM of_columns
  UNION
  SELECT oid, oid, 0 FROM declarable
  WHERE oid >= 16384 AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_type'::regclass AND objid = oid AND deptype = 'e')
  UNION
  SELECT type, inner_type, depth + 1
  FROM uses JOIN pg_type y ON y.oid = used,
    unnest(ARRAY[y.typbasetype, y.typelem] || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0)) inner_type
  WHERE inner_type <> 0
), needs AS MATERIALIZED (
  SELECT type, json_agg(used::int8 ORDER BY used) AS types FROM uses JOIN declarable ON oid = used GROUP BY type
)
SELECT json_build_object(
  'database', current_database(),
  'types', (
    SELECT json_agg(json_build_object(
      'oid', y.oid::int8, 'schema', n.nspname, 'name', y.typname,
      'labels', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = y.oid),
      'base', CASE WHEN y.typtype = 'd' THEN json_build_object(
        'full', format_type(y.typbasetype, y.typtypmod), 'plain', format_type(y.typbasetype, -1), 'dimensions', y.typndims) END,
      'needs', (SELECT types FROM needs WHERE type = y.oid), 'in_column', u.in_column,
      'is_composite', y.typtype = 'c',
      'fields', (
        SELECT json_agg(format('%I %s', attname, format_type(atttypid, atttypmod)) ORDER BY attnum)
        FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0 AND NOT attisdropped),
      'not_null', y.typnotnull,
      'checks', (
        SELECT json_agg('CHECK (' || pg_get_expr(conbin, 0) || ')' ORDER BY conname)
        FROM pg_constraint WHERE contypid = y.oid AND contype = 'c')
      ) ORDER BY u.depth DESC, n.nspname, y.typname)
    FROM (SELECT used, max(depth) AS depth, bool_or(type IN (TABLE of_columns)) AS in_column FROM uses GROUP BY used) u
    JOIN pg_type y ON y.oid = u.used JOIN pg_namespace n ON n.oid = y.typnamespace WHERE y.oid IN (TABLE declarable)),
  'tables', (
    SELECT json_agg(json_build_object('oid', t.oid::int8, 'description', CASE WHEN NOT t.oid $is_known_relation THEN json_build_object(
      'schema', t.nspname, 'name', t.relname, 'has_policies', t.relrowsecurity,
      'rows', t.reltuples::int8,
      'unique', (
        SELECT json_agg(DISTINCT ARRAY(
          SELECT attname FROM unnest(x.indkey) WITH ORDINALITY k (number, place)
          JOIN pg_attribute ON attrelid = x.indrelid AND attnum = number WHERE place <= x.indnkeyatts ORDER BY place))
        FROM pg_index x WHERE x.indrelid = t.oid AND x.indisunique AND x.indisvalid AND x.indpred IS NULL AND x.indexprs IS NULL),
      'indexes', (
        SELECT json_agg((
          SELECT json_agg(json_build_object(
            'name', attname, 'descending', options & 1 <> 0, 'nulls_first', options & 2 <> 0) ORDER BY place)
          FROM unnest(x.indkey::int2[], x.indoption::int2[]) WITH ORDINALITY k (number, options, place)
          LEFT JOIN pg_attribute ON attrelid = x.indrelid AND attnum = number WHERE place <= x.indnkeyatts) ORDER BY i.relname)
        FROM pg_index x JOIN pg_class i ON i.oid = x.indexrelid JOIN pg_am m ON m.oid = i.relam
        WHERE x.indrelid = t.oid AND x.indisvalid AND m.amname IN ('btree', 'hash', 'brin')),
      'exempt', (
        SELECT json_agg(r.oid::int8) FROM pg_roles r WHERE t.relrowsecurity
          AND (r.rolsuper OR r.rolbypassrls OR NOT t.relforcerowsecurity AND pg_has_role(r.oid, t.relowner, 'USAGE'))),
      'columns', (
        SELECT json_agg(json_build_object(
          'name', a.attname, 'not_null', a.attnotnull, 'needs', needs.types, 'is_enum', y.typtype = 'e',
          'type', json_build_object(
            'full', format_type(a.atttypid, a.atttypmod), 'plain', format_type(a.atttypid, -1), 'dimensions', a.attndims),
          'distinct', (
            -- A negative number is a fraction of the rows.
            SELECT (CASE WHEN n_distinct < 0 THEN -n_distinct * t.reltuples ELSE n_distinct END)::int8 FROM pg_stats s
            WHERE (s.schemaname, s.tablename, s.attname, s.inherited) = (t.nspname, t.relname, a.attname, t.relkind = 'p')),
          'generated', CASE WHEN a.attgenerated <> '' THEN (
            SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = t.oid AND adnum = a.attnum) END
          ) ORDER BY a.attnum)
        FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid LEFT JOIN needs ON needs.type = a.atttypid
        WHERE a.attrelid = t.oid AND a.attnum > 0 AND NOT a.attisdropped)
      ) END) ORDER BY t.nspname <> 'public', t.nspname, t.relname)
    FROM tables t))
