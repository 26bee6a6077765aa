-- Describes the views and functions of a database as one document: see the type Definitions, and scope.limit.
WITH schemas AS (
  SELECT oid, nspname FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'
), of_extensions AS NOT MATERIALIZED (
  SELECT classid, objid FROM pg_depend WHERE deptype = 'e'
), dependencies AS (
  SELECT DISTINCT d.classid, o.owner, d.refclassid, d.refobjid, d.refobjsubid FROM (
    -- Those of a view are recorded for its rule.
    SELECT tableoid, oid, ev_class AS owner FROM pg_rewrite
    WHERE ev_type = '1' AND ev_class $is_wanted_relation AND NOT ev_class $is_known_relation
    UNION ALL SELECT tableoid, oid, oid FROM pg_proc WHERE oid $is_wanted_function AND NOT oid $is_known_function) o,
    LATERAL (SELECT * FROM pg_depend WHERE classid = o.tableoid AND objid = o.oid OFFSET 0) d
  WHERE o.oid >= 16384 AND (d.classid = 'pg_proc'::regclass OR d.refobjid <> o.owner)
), needs AS MATERIALIZED (
  SELECT classid, owner, json_build_object(
    'reads', json_agg(json_build_object('schema', n.nspname, 'name', c.relname, 'column', a.attname)
      ORDER BY n.nspname, c.relname, a.attnum) FILTER (WHERE c.relkind <> 'c'),
    'functions', json_agg(refobjid::int8 ORDER BY refobjid) FILTER (WHERE refclassid = 'pg_proc'::regclass),
    'types', json_agg(coalesce(nullif(y.typelem, 0), y.oid)::int8 ORDER BY y.oid) FILTER (WHERE y.oid IS NOT NULL)) AS needs
  FROM dependencies
  LEFT JOIN pg_class c ON refclassid = c.tableoid AND refobjid = c.oid
  LEFT JOIN pg_namespace n ON n.oid = c.relnamespace
  LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = refobjsubid
  LEFT JOIN pg_type y ON refclassid = y.tableoid AND refobjid = y.oid
  GROUP BY classid, owner
)
SELECT json_build_object(
  'views', (
    SELECT json_agg(json_build_object('oid', c.oid::int8, 'description', CASE WHEN NOT c.oid $is_known_relation THEN json_build_object(
      'schema', n.nspname, 'name', c.relname, 'materialized', c.relkind = 'm', 'needs', needs.needs,
      'owner', c.relowner::int8,
      'security_invoker', (
        SELECT option_value::boolean FROM pg_options_to_table(c.reloptions) WHERE option_name = 'security_invoker'),
      'oid', c.oid::int8,
      'cast', (
        SELECT min(format('%s AS %s', k.castsource::regtype, k.casttarget::regtype))
        FROM pg_cast k JOIN json_array_elements_text((needs.needs ->> 'functions')::json) f ON k.castfunc = f::oid
        WHERE NOT EXISTS (SELECT FROM of_extensions e WHERE e.classid = k.tableoid AND e.objid = k.oid OFFSET 0)),
      'grouping_keys', (
        SELECT count(*) FROM pg_rewrite r,
          regexp_matches(r.ev_action::text, ':groupClause [(]([^()]*)[)] :groupDistinct [a-z]+ :groupingSets [(]', 'g') keys,
          regexp_matches(keys[1], 'SORTGROUPCLAUSE', 'g')
        WHERE r.ev_class = c.oid AND r.ev_type = '1'),
      'operator', (
        SELECT min(d.refobjid::regoperator::text)
        FROM pg_rewrite r JOIN pg_depend d ON d.classid = r.tableoid AND d.objid = r.oid
        WHERE r.ev_class = c.oid AND r.ev_type = '1' AND d.refclassid = 'pg_operator'::regclass
          AND NOT EXISTS (SELECT FROM of_extensions e WHERE e.classid = d.refclassid AND e.objid = d.refobjid OFFSET 0))
      ) END) ORDER BY n.nspname <> 'public', n.nspname, c.relname)
    FROM pg_class c JOIN schemas n ON n.oid = c.relnamespace
    LEFT JOIN needs ON needs.classid = 'pg_rewrite'::regclass AND needs.owner = c.oid
    WHERE $views AND c.relkind IN ('v', 'm') AND c.oid $is_wanted_relation
      AND NOT EXISTS (SELECT FROM of_extensions e WHERE e.classid = c.tableoid AND e.objid = c.oid OFFSET 0)),
  'overrides', (
    SELECT json_agg(json_build_object('statement', statement, 'ofDomain', of_domain) ORDER BY statement) FROM (
      SELECT tableoid, oid, false AS of_domain, format('CREATE CAST (%s AS %s) WITH FUNCTION %s',
        castsource::regtype, casttarget::regtype, castfunc::regprocedure) AS statement
      FROM pg_cast WHERE castfunc <> 0
      UNION ALL
      SELECT tableoid, oid, EXISTS (SELECT FROM pg_type t WHERE t.oid IN (oprleft, oprright) AND t.typtype = 'd'),
        format('CREATE OPERATOR %s.%s (%sRIGHTARG = %s, FUNCTION = %s)', oprnamespace::regnamespace,
        oprname, 'LEFTARG = ' || nullif(oprleft, 0)::regtype::text || ', ', oprright::regtype, oprcode)
      FROM pg_operator WHERE oprcode <> 0) overrides
    WHERE oid >= 16384
      AND NOT EXISTS (SELECT FROM of_extensions e WHERE e.classid = overrides.tableoid AND e.objid = overrides.oid OFFSET 0)),
  'functions', (
    SELECT json_agg(json_build_object('oid', p.oid::int8, 'description', CASE WHEN NOT p.oid $is_known_function THEN json_build_object(
      'oid', p.oid::int8, 'schema', n.nspname, 'name', p.proname, 'needs', needs.needs, 'body', p.prosrc,
      'definer', CASE WHEN p.prosecdef THEN p.proowner::int8 END,
      'search_path', (SELECT option_value FROM pg_options_to_table(p.proconfig) WHERE option_name = 'search_path'),
      'like_built_in', EXISTS (
        SELECT FROM pg_proc b
        WHERE (b.proname, b.proargtypes, b.pronamespace) = (p.proname, p.proargtypes, 'pg_catalog'::regnamespace)),
      'declaration', CASE p.prokind
        WHEN 'w' THEN rtrim(pg_get_functiondef(p.oid), E'\n')
        WHEN 'a' THEN (
          SELECT format('CREATE AGGREGATE %I.%I (%s) (SFUNC = %s, STYPE = %s)', n.nspname, p.proname,
            coalesce(nullif(pg_get_function_arguments(p.oid), ''), '*'), aggtransfn, aggtranstype::regtype)
          FROM pg_aggregate WHERE aggfnoid = p.oid) END,
      'statement', CASE WHEN p.prokind = 'f' THEN rtrim(pg_get_functiondef(p.oid), E'\n') END
      ) END) ORDER BY n.nspname, p.proname, p.oid)
    FROM pg_proc p JOIN schemas n ON n.oid = p.pronamespace
    LEFT JOIN needs ON needs.classid = p.tableoid AND needs.owner = p.oid
    WHERE p.prokind IN ('f', 'a', 'w') AND p.prorettype <> 'trigger'::regtype AND p.oid $is_wanted_function
      AND NOT EXISTS (SELECT FROM of_extensions e WHERE e.classid = p.tableoid AND e.objid = p.oid OFFSET 0)))
