-- What an inventory depends on apart from relations and schemas: see probeQuery. The parameters are replaced as text.
SELECT sum(hashoidextended(oid, 0))::text FROM pg_rewrite WHERE oid >= 16384
UNION ALL SELECT sum(hashoidextended(oid, xmin::text::int8))::text FROM pg_proc WHERE oid >= 16384
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_cast WHERE oid >= 16384
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_operator WHERE oid >= 16384
UNION ALL SELECT sum(hashoidextended(oid, 0))::text FROM pg_type WHERE $all_types AND oid >= 16384
-- Each table and view has a type of its name.
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_type WHERE $names <> '{}' AND typname = ANY ($names)
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_type WHERE $types <> '{}' AND oid = ANY ($types)
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_enum WHERE $types <> '{}' AND enumtypid = ANY ($types)
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_constraint WHERE $types <> '{}' AND contypid = ANY ($types)
UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_publication WHERE $publication <> '' AND pubname = $publication
UNION ALL SELECT concat(oid, ' ', rolname, rolsuper, rolbypassrls, rolinherit) FROM pg_roles WHERE oid = ANY ($roles)
UNION ALL SELECT concat(roleid, ' ', member, ' ', xmin) FROM pg_auth_members WHERE member = ANY ($roles)
UNION ALL SELECT datdba::text FROM pg_database WHERE oid = $database
UNION ALL SELECT concat(setrole, ' ', xmin) FROM pg_db_role_setting WHERE setdatabase IN (0, $database)
