-- tridentd's guard gives REPLICA IDENTITY FULL to a published table that loses its key, so that UPDATE and DELETE keep
-- working. Run this once in each database, as an administrator. To remove it: DROP SCHEMA tridentd_guard CASCADE.
BEGIN;
CREATE SCHEMA tridentd_guard;
CREATE FUNCTION tridentd_guard.set_full(target regclass) RETURNS void LANGUAGE plpgsql SET lock_timeout = '100ms' AS $$
BEGIN
  EXECUTE pg_catalog.format('ALTER TABLE ONLY %s REPLICA IDENTITY FULL', target);
END $$;
CREATE FUNCTION tridentd_guard.without_identity(tag text) RETURNS SETOF regclass LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET lock_timeout = '100ms' SET enable_seqscan = off SET jit = off AS $$
DECLARE
  version int := current_setting('server_version_num')::int / 10000;
  changed oid[];
  lineage oid[];
  publications oid[];
  target regclass;
BEGIN
  IF tag LIKE 'DROP %' OR tag = 'ALTER TYPE' THEN  -- these do not report the tables that they change
    changed := ARRAY(SELECT relation FROM pg_locks WHERE pid = pg_backend_pid()
      AND mode IN ('AccessExclusiveLock', 'ShareUpdateExclusiveLock'));
  ELSE
    changed := ARRAY(WITH RECURSIVE tree (oid) AS (
        SELECT objid FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_class'::regclass
        UNION SELECT unnest(ARRAY(SELECT inhrelid FROM pg_inherits WHERE inhparent = tree.oid)) FROM tree)
      TABLE tree);
  END IF;
  FOR target IN SELECT c.oid FROM pg_class c
    WHERE c.oid = ANY (changed) AND relkind = 'r' AND relpersistence = 'p' AND relreplident <> 'f'
      AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
        AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident))
  LOOP
    lineage := target::oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(target));
    publications := ARRAY(SELECT prpubid FROM pg_publication_rel WHERE prrelid = ANY (lineage));
    -- With a column list, or with a generated column on version 18, FULL would itself make writes fail.
    IF version >= 15 THEN
      CONTINUE WHEN EXISTS (SELECT FROM pg_publication_rel WHERE prrelid = ANY (lineage) AND prattrs IS NOT NULL);
      publications := publications || ARRAY(SELECT pnpubid FROM pg_publication_namespace
        JOIN pg_class c ON relnamespace = pnnspid WHERE c.oid = ANY (lineage));
    END IF;
    CONTINUE WHEN version >= 18
      AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = target AND attgenerated <> '' AND NOT attisdropped);
    CONTINUE WHEN NOT EXISTS (SELECT FROM pg_publication WHERE (puballtables OR oid = ANY (publications))
      AND (pubname ~ '_[0-9a-f]{12}$' OR obj_description(oid, 'pg_publication') = 'tridentd'));
    RETURN NEXT target;
  END LOOP;
END $$;
CREATE FUNCTION tridentd_guard.keep_identity() RETURNS event_trigger LANGUAGE plpgsql AS $$
DECLARE
  target pg_catalog.regclass;
BEGIN
  FOR target IN SELECT * FROM tridentd_guard.without_identity(tg_tag) LOOP
    BEGIN
      PERFORM tridentd_guard.set_full(target);
      RAISE NOTICE 'tridentd_guard has given % REPLICA IDENTITY FULL', target;
    EXCEPTION WHEN OTHERS THEN
      RAISE WARNING 'tridentd_guard could not give % REPLICA IDENTITY FULL: %', target, SQLERRM;
    END;
  END LOOP;
EXCEPTION WHEN OTHERS THEN
  RAISE WARNING 'tridentd_guard has failed: %', SQLERRM;
END $$;
DO $$ BEGIN
  IF current_setting('is_superuser') = 'on' THEN  -- it runs as the superuser, without your other event triggers
    ALTER FUNCTION tridentd_guard.keep_identity SECURITY DEFINER SET search_path = pg_catalog, pg_temp;
    ALTER FUNCTION tridentd_guard.set_full SET session_replication_role = replica;
    REVOKE ALL ON ALL FUNCTIONS IN SCHEMA tridentd_guard FROM PUBLIC;
  ELSE  -- it runs as the role that alters the table
    GRANT USAGE ON SCHEMA tridentd_guard TO PUBLIC;
    GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA tridentd_guard TO PUBLIC;
  END IF;
END $$;
CREATE EVENT TRIGGER tridentd_guard ON ddl_command_end
  WHEN tag IN ('ALTER TABLE', 'CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'CREATE SCHEMA', 'ALTER TYPE',
    'DROP INDEX', 'DROP TYPE', 'DROP DOMAIN', 'DROP COLLATION', 'DROP FUNCTION', 'DROP ROUTINE', 'DROP EXTENSION',
    'DROP SCHEMA', 'DROP OWNED')
  EXECUTE FUNCTION tridentd_guard.keep_identity();
ALTER EVENT TRIGGER tridentd_guard ENABLE ALWAYS;
COMMIT;
