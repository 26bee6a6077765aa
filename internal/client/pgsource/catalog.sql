-- Describes the server, a publication and some tables as one document: see the type catalog. It takes no locks on the
-- tables. The named parameters are replaced as text. The numbered one has the stamps of the tables that are known.
SELECT json_build_object(
  'synchronous', current_setting('synchronous_standby_names'),
  'census', json_build_object(
    'entries', (SELECT json_agg(oid::int8 ORDER BY oid) FROM pg_publication_rel),
    'uncounted', NOT current_setting('track_counts')::boolean,
    'inserted', pg_stat_get_tuples_inserted('pg_publication_rel'::regclass),
    'deleted', pg_stat_get_tuples_deleted('pg_publication_rel'::regclass)),
  'horizon', pg_snapshot_xmin(pg_current_snapshot())::xid::text::int8,
  'publication', (
    SELECT json_build_object(
      'version', p.oid || '/' || p.xmin, 'all_tables', p.puballtables, 'via_root', p.pubviaroot,
      'complete', p.pubinsert AND p.pubupdate AND p.pubdelete AND p.pubtruncate,
      'oid', p.oid::int8, 'owner', p.pubowner::int8, 'owned', pg_has_role(p.pubowner, 'USAGE'),
      -- currtid2 leads from any version of a row to the latest. A page of 8 KiB has at most 291 rows.
      'rows', (
        SELECT json_agg(place ORDER BY place)
        FROM (SELECT pg_relation_size(p.tableoid) / 8192 AS pages) size, generate_series(0, 3) page,
          generate_series(1, 291) item, format('(%s,%s)', page, item) place
        WHERE pages <= 4 AND page < pages AND current_setting('block_size') = '8192'
          AND CASE WHEN page < pages THEN currtid2('pg_catalog.pg_publication', place::tid) = p.ctid END),
      -- Version 14 has no pg_publication_namespace, so its rows are found by what they depend on.
      'by_schema', (
        SELECT json_object_agg(c.oid::text, '/' || entry.objid || '/' || placed.xmin)
        FROM pg_depend entry
        JOIN pg_depend covered USING (classid, objid)
        JOIN pg_namespace n ON covered.refclassid = n.tableoid AND covered.refobjid = n.oid
        JOIN ($tables) wanted (n, schema, name) ON wanted.schema = n.nspname
        JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = wanted.name
        JOIN pg_depend placed ON placed.classid = c.tableoid AND placed.objid = c.oid AND placed.refclassid = n.tableoid
        WHERE entry.refclassid = p.tableoid AND entry.refobjid = p.oid),
      'members', (
        SELECT json_agg(json_build_object(
          'oid', r.prrelid::int8, 'name', r.prrelid::regclass::text, 'entry', r.oid::int8,
          'filtered', prqual IS NOT NULL, 'columns', prattrs::int2[]) ORDER BY r.prrelid)
        FROM pg_publication_rel r WHERE r.prpubid = p.oid))
    -- Version 14 lacks two columns of pg_publication_rel, whose names then refer to these.
    FROM pg_publication p, (SELECT NULL::text AS prqual, NULL::int2[] AS prattrs) absent WHERE p.pubname = $publication),
  'tables', (
    SELECT json_agg((
      SELECT json_build_object('stamp', stamp, 'description', CASE WHEN stamp <> ALL ($1::text[]) THEN json_build_object(
        'oid', c.oid::int8, 'kind', c.relkind, 'is_partition', c.relispartition,
        'readable', has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'),
        'partitioned_by', (
          SELECT a.attname FROM pg_partitioned_table k
          JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = k.partattrs[0]
          JOIN pg_opclass o ON o.oid = k.partclass[0] AND o.opcdefault
          WHERE k.partrelid = c.oid AND k.partnatts = 1 AND NOT EXISTS (
            SELECT FROM pg_collation l WHERE l.oid IN (a.attcollation, k.partcollation[0]) AND NOT l.collisdeterministic)),
        'owned', pg_has_role(c.relowner, 'USAGE'),
        'row_security', row_security_active(c.oid),
        'has_policies', c.relrowsecurity,
        'inherited', c.relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid),
        'all_columns', (
          SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute
          WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
        'columns', (
          SELECT json_object_agg(a.attname, json_build_object(
            'number', a.attnum, 'type', a.atttypid::int8, 'version', a.xmin::text::int8, 'has_missing', a.atthasmissing,
            'modifier', a.atttypmod, 'labels', inside.labels, 'label_versions', inside.label_versions,
            'fields', inside.fields, 'composites', inside.composites))
          FROM pg_attribute a
          -- The enums and the composite types that occur anywhere in the column's values.
          LEFT JOIN LATERAL (
            WITH RECURSIVE types (oid) AS (
              SELECT a.atttypid WHERE a.atttypid >= 16384
              UNION
              SELECT unnest(ARRAY[y.typbasetype, y.typelem]
                || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0)
                || ARRAY(SELECT rngsubtype FROM pg_range WHERE y.oid IN (rngtypid, rngmultitypid)))
              FROM types JOIN pg_type y USING (oid))
            SELECT json_object_agg(e.oid::text, e.enumlabel) AS labels,
              json_object_agg(e.oid::text, e.xmin::text::int8) AS label_versions,
              (SELECT string_agg(attrelid || '.' || attnum, ' ' ORDER BY attrelid, attnum)
                FROM types JOIN pg_type y USING (oid) JOIN pg_attribute ON attrelid = y.typrelid
                WHERE attnum > 0 AND NOT attisdropped) AS fields,
              (SELECT json_agg(typrelid::int8 ORDER BY typrelid) FROM types JOIN pg_type USING (oid)
                WHERE typrelid <> 0) AS composites
            FROM types JOIN pg_enum e ON e.enumtypid = types.oid) inside ON true
          WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attname = ANY (wanted.columns)),
        'ordinary', (
          SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute
          WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''),
        'generations', (
          SELECT json_object_agg(a.attname, json_build_object(
            'oid', d.oid::int8, 'type', format_type(a.atttypid, a.atttypmod),
            'names', inputs.names, 'input', inputs.updatable,
            -- The row of the system column ctid is as old as the table.
            'suspect', NOT d.xmin = (SELECT xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum = -1)))
          FROM pg_attribute a JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
          CROSS JOIN LATERAL (
            SELECT string_agg(attname, ' ' ORDER BY attnum) AS names,
              min(quote_ident(attname)) FILTER (WHERE attnum > 0 AND attidentity <> 'a') AS updatable
            FROM pg_attribute WHERE attrelid = c.oid AND strpos(d.adbin::text, ':varattno ' || attnum || ' ') > 0) inputs
          WHERE a.attrelid = c.oid AND a.attgenerated <> ''),
        'types', (
          SELECT json_object_agg(a.attname, (
            WITH RECURSIVE chain (oid, modifier, depth, arrays) AS (
              SELECT a.atttypid, a.atttypmod, 0, 0
              UNION ALL
              SELECT CASE y.typtype WHEN 'd' THEN y.typbasetype ELSE y.typelem END,
                CASE y.typtype WHEN 'd' THEN y.typtypmod ELSE modifier END, depth + 1, arrays + (y.typtype <> 'd')::int
              FROM chain JOIN pg_type y USING (oid) WHERE y.typtype = 'd' OR y.typcategory = 'A')
            SELECT json_build_object(
              'name', format_type(a.atttypid, a.atttypmod), 'kind', y.typname, 'modifier', modifier,
              'is_text', y.typcategory = 'S', 'is_enum', y.typtype = 'e', 'is_composite', y.typtype = 'c',
              'arrays', arrays, 'oid', y.oid::int8, 'not_null', a.attnotnull,
              'nested', (
                WITH RECURSIVE nested (oid, kind, parts) AS (
                  SELECT 0::oid, '', ARRAY[a.atttypid] WHERE a.atttypid >= 16384
                  UNION
                  SELECT t.oid, t.typtype::text, array_remove(ARRAY[t.typbasetype, t.typelem], 0::oid)
                    || ARRAY(SELECT atttypid FROM pg_attribute
                      WHERE attrelid = t.typrelid AND attnum > 0 AND NOT attisdropped ORDER BY attnum)
                    || ARRAY(SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid))
                  FROM nested JOIN pg_type t ON t.oid = ANY (parts) AND t.oid >= 16384)
                SELECT json_object_agg(nested.oid::text, json_build_object(
                  'kind', kind, 'parts', parts::int8[],
                  'fields', (
                    SELECT json_agg(json_build_object('name', f.attname, 'oid', f.atttypid::int8, 'modifier', f.atttypmod,
                      'number', f.attnum, 'type', format_type(f.atttypid, f.atttypmod)) ORDER BY f.attnum)
                    FROM pg_type t JOIN pg_attribute f ON f.attrelid = t.typrelid
                    WHERE t.oid = nested.oid AND f.attnum > 0 AND NOT f.attisdropped),
                  'labels', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = nested.oid)))
                FROM nested WHERE nested.oid <> 0),
              'labels', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = y.oid))
            FROM chain JOIN pg_type y USING (oid) ORDER BY depth DESC LIMIT 1))
          FROM pg_attribute a
          WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
            AND (a.attname = ANY (wanted.columns) OR a.attgenerated <> '')),
        'parts', (
          WITH RECURSIVE tree (oid, link, depth, top) AS (
            SELECT c.oid, 0::int8, 0, NULL::oid
            UNION ALL
            SELECT i.inhrelid, i.xmin::text::int8, depth + 1, coalesce(top, i.inhrelid)
            FROM tree JOIN pg_inherits i ON i.inhparent = tree.oid WHERE c.relkind = 'p')
          SELECT json_agg(json_build_object(
            'oid', p.oid::int8, 'name', p.oid::regclass::text, 'kind', p.relkind, 'link', tree.link,
            'bound', (SELECT pg_get_expr(relpartbound, 0) FROM pg_class WHERE oid = tree.top),
            'file', p.relfilenode::int8, 'toast', p.reltoastrelid::int8, 'version', p.xmin::text::int8,
            'logged', p.relpersistence = 'p', 'identity', p.relreplident, 'rows', greatest(p.reltuples, 0)::int8,
            'has_generated', EXISTS (
              SELECT FROM pg_attribute WHERE attrelid = p.oid AND attgenerated <> '' AND NOT attisdropped),
            -- ATTACH PARTITION rewrites the row of every column, but not those of the system columns.
            'never_attached', tree.depth > 0 AND EXISTS (
              SELECT FROM pg_attribute a JOIN pg_attribute system USING (attrelid)
              WHERE attrelid = p.oid AND a.attnum > 0 AND NOT a.attisdropped AND system.attnum = -1
                AND a.xmin = system.xmin AND a.cmin = system.cmin),
            'unique', (
              SELECT json_agg(json_build_object(
                'id', coalesce(
                  (SELECT min(oid) FROM pg_constraint WHERE conrelid = p.oid AND conindid = x.indexrelid AND contype <> 'f'),
                  x.indexrelid)::int8,
                'primary', x.indisprimary, 'identity', x.indisreplident, 'immediate', x.indimmediate,
                'columns', (
                  SELECT json_agg(a.attname ORDER BY k.n)
                  FROM unnest(x.indkey::int2[]) WITH ORDINALITY k (attnum, n)
                  JOIN pg_attribute a ON a.attrelid = p.oid AND a.attnum = k.attnum WHERE k.n <= x.indnkeyatts))
                ORDER BY x.indexrelid)
              FROM pg_index x
              WHERE x.indrelid = p.oid AND x.indisunique AND x.indisvalid AND x.indpred IS NULL AND x.indexprs IS NULL)
            ) ORDER BY tree.depth, p.oid)
          FROM tree JOIN pg_class p USING (oid))) END)
      FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, LATERAL ($stamp) stamped (stamp)
      WHERE n.nspname = wanted.schema AND c.relname = wanted.name) ORDER BY wanted.n)
    FROM ($tables) wanted (n, schema, name, columns)))
