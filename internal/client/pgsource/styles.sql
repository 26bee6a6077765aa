-- Names those of some types that contain one of some others, at any depth.
WITH RECURSIVE parts (whole, oid) AS (
  SELECT typname, oid FROM pg_type WHERE oid = ANY (ARRAY[%s]::oid[])
  UNION
  SELECT whole, unnest(ARRAY[t.typbasetype, t.typelem]
    || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0)
    || ARRAY(SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid)))
  FROM parts JOIN pg_type t USING (oid))
SELECT coalesce(json_agg(DISTINCT whole ORDER BY whole), '[]') FROM parts WHERE oid = ANY (%s::regtype[]::oid[])
