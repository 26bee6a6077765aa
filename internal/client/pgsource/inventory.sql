-- Lists the objects that some views depend on, as one document: see the type inventory. It locks no table or view.
-- $1 has the OIDs of the views, $2 and $3 the schemas and names of further relations, $4 the words in the bodies of
-- functions, $5 the name of a publication, and $6 the names of further enums, domains and composite types.
-- Without views, it lists all such types.
WITH RECURSIVE schemas AS NOT MATERIALIZED (
  SELECT oid, xmin, nspname FROM pg_namespace WHERE NOT starts_with(nspname, 'pg_') AND nspname <> 'information_schema'
), extended AS NOT MATERIALIZED (
  SELECT classid, objid FROM pg_depend WHERE deptype = 'e'
), roots (id) AS (
  SELECT tableoid::int8 << 32 | oid::int8 FROM (
    SELECT tableoid, oid FROM pg_class WHERE oid = ANY ($1::oid[])
    UNION ALL SELECT c.tableoid, c.oid FROM unnest($2::name[], $3::name[]) named (schema, name)
      JOIN schemas n ON n.nspname = named.schema JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = named.name
    UNION ALL SELECT tableoid, oid FROM pg_type y WHERE oid IN (
        SELECT oid FROM pg_type WHERE typname = ANY ($6::name[])
        UNION ALL SELECT oid FROM pg_type WHERE $1::oid[] = '{}' AND oid >= 16384)
      AND (typtype IN ('e', 'd') OR (SELECT relkind = 'c' FROM pg_class WHERE oid = y.typrelid))
      AND EXISTS (SELECT FROM schemas n WHERE n.oid = y.typnamespace OFFSET 0)
    -- These can change the meaning of any query.
    UNION ALL SELECT tableoid, oid FROM pg_cast WHERE oid >= 16384
    UNION ALL SELECT tableoid, oid FROM pg_operator WHERE oid >= 16384
    UNION ALL SELECT tableoid, oid FROM pg_proc WHERE oid >= 16384 AND prokind IN ('a', 'w')) o
  WHERE NOT EXISTS (SELECT FROM extended WHERE classid = o.tableoid AND objid = o.oid OFFSET 0)
), mentioned (name, id) AS (
  -- A table or a view is found through its row type.
  SELECT name, o.tableoid::int8 << 32 | o.oid::int8 FROM (
    SELECT tableoid, oid, typname, typnamespace FROM pg_type WHERE typname = ANY ($4::name[])
    UNION ALL SELECT tableoid, oid, proname, pronamespace FROM pg_proc WHERE proname = ANY ($4::name[])
  ) o (tableoid, oid, name, schema)
  WHERE EXISTS (SELECT FROM schemas n WHERE n.oid = o.schema OFFSET 0)
), graph (class, oid, uses) AS (
  SELECT 0::oid, 0::oid, ARRAY(TABLE roots UNION SELECT id FROM mentioned)
  UNION
  SELECT o.class, o.oid, ARRAY(
    SELECT DISTINCT refclassid::int8 << 32 | refobjid::int8 FROM (
      SELECT d.refclassid, d.refobjid FROM (
        -- The dependencies of an object include those of its parts.
        SELECT o.class, o.oid
        UNION ALL SELECT tableoid, oid FROM pg_rewrite WHERE is_relation AND ev_class = o.oid AND ev_type = '1'
        UNION ALL SELECT e.tableoid, e.oid FROM pg_attrdef e WHERE is_relation AND adrelid = o.oid
          AND (SELECT attgenerated <> '' FROM pg_attribute WHERE attrelid = adrelid AND attnum = adnum)
        UNION ALL SELECT o.class, indexrelid FROM pg_index
          WHERE is_relation AND indrelid = o.oid AND (indexprs IS NOT NULL OR indpred IS NOT NULL)
        UNION ALL SELECT tableoid, oid FROM pg_constraint WHERE is_type AND contypid = o.oid) part,
      LATERAL (SELECT * FROM pg_depend WHERE classid = part.class AND objid = part.oid OFFSET 0) d
      -- A child does not need its parent, but the parent needs its children.
      WHERE d.classid <> 'pg_class'::regclass OR d.refclassid <> 'pg_class'::regclass
      UNION ALL SELECT o.class, inhrelid FROM pg_inherits WHERE is_relation AND inhparent = o.oid
      UNION ALL SELECT 'pg_class'::regclass, typrelid FROM pg_type WHERE is_type AND oid = o.oid) used
    -- The schema public and the domains of information_schema have lower OIDs than the user's objects.
    WHERE (refobjid >= 16384 OR refclassid IN ('pg_namespace'::regclass, 'pg_type'::regclass))
      AND (refclassid, refobjid) <> (o.class, o.oid)
    ORDER BY 1)
  FROM (SELECT DISTINCT (id >> 32)::oid AS class, (id & 4294967295)::oid AS oid FROM graph, unnest(uses) id) o,
    LATERAL (SELECT o.class = 'pg_class'::regclass, o.class = 'pg_type'::regclass) kind (is_relation, is_type)
), publication AS (
  SELECT tableoid, oid, xmin FROM pg_publication WHERE pubname = $5::name
), objects AS (
  SELECT o.class::int8 << 32 | o.oid::int8 AS id, o.uses, hashtextextended(concat(o, definition), 0) AS stamp,
    owner::int8, version, statistics, body
  FROM graph o, LATERAL (
    -- TRUNCATE and REFRESH write a new row of pg_class, so its xmin is not part of the definition.
    SELECT (relname, relkind, relowner, relacl, reloptions, relrowsecurity, relforcerowsecurity, relreplident,
        relpersistence, relispartition,
        (SELECT sum(hashint2extended(attnum, xmin::text::int8)) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0),
        ARRAY(SELECT (indexrelid, indexrelid::regclass, xmin) FROM pg_index WHERE indrelid = c.oid ORDER BY indexrelid),
        ARRAY(SELECT (oid, xmin) FROM pg_attrdef WHERE adrelid = c.oid ORDER BY adnum),
        (SELECT (oid, xmin) FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '1'),
        (SELECT oid FROM pg_publication_rel WHERE prrelid = c.oid AND prpubid = (SELECT oid FROM publication)))::text,
      relowner, hashoidextended(oid, xmin::text::int8),
      CASE WHEN relkind IN ('r', 'p') AND NOT relispartition THEN
        hashfloat4extended(reltuples, pg_stat_get_analyze_count(oid) + pg_stat_get_autoanalyze_count(oid)) END, NULL
    FROM pg_class c WHERE o.class = 'pg_class'::regclass AND oid = o.oid
    UNION ALL
    SELECT (xmin, ARRAY(SELECT (oid, xmin) FROM pg_enum WHERE enumtypid = o.oid ORDER BY enumsortorder),
      ARRAY(SELECT (oid, xmin) FROM pg_constraint WHERE contypid = o.oid ORDER BY conname))::text, NULL, NULL, NULL, NULL
    FROM pg_type WHERE o.class = 'pg_type'::regclass AND oid = o.oid
    UNION ALL
    SELECT xmin::text, proowner, NULL, NULL, CASE
      WHEN prorettype = 'trigger'::regtype OR EXISTS (SELECT FROM extended WHERE classid = o.class AND objid = o.oid) THEN NULL
      -- It matters whether a function has the name of an aggregate.
      WHEN prokind IN ('a', 'w') THEN quote_ident(proname)
      ELSE prosrc END
    FROM pg_proc WHERE o.class = 'pg_proc'::regclass AND oid = o.oid
    UNION ALL
    SELECT CASE o.class
      WHEN 'pg_namespace'::regclass THEN (SELECT xmin::text FROM pg_namespace WHERE oid = o.oid)
      WHEN 'pg_cast'::regclass THEN (SELECT xmin::text FROM pg_cast WHERE oid = o.oid)
      WHEN 'pg_operator'::regclass THEN (SELECT xmin::text FROM pg_operator WHERE oid = o.oid)
      ELSE pg_describe_object(o.class, o.oid, 0) END, NULL, NULL, NULL, NULL
    WHERE o.class NOT IN (0, 'pg_class'::regclass, 'pg_type'::regclass, 'pg_proc'::regclass)
  ) found (definition, owner, version, statistics, body)
), roles (oid) AS (
  SELECT oid FROM pg_roles WHERE rolname IN (current_user, session_user)
  UNION SELECT owner::oid FROM objects WHERE owner IS NOT NULL
  UNION SELECT roleid FROM roles JOIN pg_auth_members ON member = roles.oid
)
SELECT json_build_object(
  'system', (SELECT system_identifier::text FROM pg_control_system()),
  'database', datname,
  'database_oid', db.oid::int8,
  'timeline', ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int,
  'views', (
    SELECT json_agg(v) FROM pg_rewrite r, LATERAL (
      SELECT c.oid::int8, n.nspname AS schema, c.relname AS name FROM pg_class c JOIN schemas n ON n.oid = c.relnamespace
      WHERE c.oid = r.ev_class OFFSET 0) v
    WHERE r.ev_class >= 16384 AND r.ev_type = '1'),
  'roots', (SELECT json_agg(id) FROM roots),
  'mentioned', (SELECT json_object_agg(name, ids) FROM (SELECT name, array_agg(id) AS ids FROM mentioned GROUP BY name) m),
  'objects', (SELECT json_object_agg(id, objects) FROM objects),
  'roles', (SELECT json_agg(oid::int8) FROM roles),
  'access', (
    SELECT hashtextextended(concat(datdba, current_user, string_agg(item, '' ORDER BY item COLLATE "C")), 0) FROM (
      SELECT (oid, rolname, rolsuper, rolbypassrls, rolinherit)::text FROM pg_roles WHERE oid = ANY (ARRAY(TABLE roles))
      UNION ALL SELECT (roleid, member, xmin)::text FROM pg_auth_members WHERE member = ANY (ARRAY(TABLE roles))
      UNION ALL SELECT (oid, xmin)::text FROM publication
      -- The schemas of the publication.
      UNION ALL SELECT (classid, objid)::text FROM publication p JOIN pg_depend ON refclassid = p.tableoid AND refobjid = p.oid
        WHERE classid <> 'pg_publication_rel'::regclass) items (item)),
  'settings', concat(
    (SELECT sum(hashoidextended(oid, xmin::text::int8)) FROM schemas), ' ',
    (SELECT sum(hashoidextended(setrole, xmin::text::int8)) FROM pg_db_role_setting WHERE setdatabase IN (0, db.oid))))
FROM pg_database db WHERE datname = current_database()
