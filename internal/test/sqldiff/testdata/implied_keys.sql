SELECT a.id, l.* FROM a, LATERAL (SELECT born, min(born) OVER () FROM b WHERE b.aid = a.id ORDER BY b.id DESC LIMIT 1) l;
SELECT a.id, l.* FROM a LEFT JOIN LATERAL (
  SELECT b.s, sum(b.id) OVER (ORDER BY b.x), count(*) OVER (PARTITION BY b.s) FROM b WHERE b.aid = a.x) l ON true;
SELECT a.id, l.* FROM a, LATERAL (SELECT e.x, count(*) OVER () FROM e WHERE e.k + 1 IS NOT DISTINCT FROM a.x) l;
SELECT id FROM a WHERE EXISTS (SELECT FROM b, c WHERE b.aid = a.x AND c.x IS NOT DISTINCT FROM a.x);
SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b, c WHERE b.aid IS NOT DISTINCT FROM a.x AND c.x IS NOT DISTINCT FROM a.x);
SELECT id, (SELECT count(*) FROM b, e WHERE b.s = a.s AND e.s = a.s) AS n FROM a;
SELECT a.id, b.id AS other, c.p FROM a LEFT JOIN (b CROSS JOIN c) ON b.aid = a.id AND c.x = a.id;
SELECT t.x, u.s FROM t JOIN u ON u.k IN (t.k, t.x);
SELECT t.x, u.s FROM t LEFT JOIN u ON u.k IN (t.k, t.x);
SELECT t.x FROM t WHERE EXISTS (SELECT FROM u WHERE u.k IN (t.k, t.x));
SELECT a.id, b.id AS other FROM a FULL JOIN b ON a.x = b.aid OR a.s = b.s
-- in PostgreSQL
SELECT a.id, b.id AS other FROM a FULL JOIN b ON a.id * 0 = b.id * 0 AND (a.x = b.aid OR a.s = b.s);
SELECT z.p, z.q, b.id FROM (SELECT p, q, x, (p - 1) * 0::float8 AS w FROM c) z LEFT JOIN b ON b.aid = z.x OR b.x = length(z.w::text);
SELECT a.id, b.id AS other FROM a LEFT JOIN b ON a.s = upper(b.s) COLLATE "en-x-icu" OR a.x = b.x AND a.s < b.s COLLATE "en-x-icu";
