SELECT a.id, n.* FROM a LEFT JOIN LATERAL
  (SELECT doc, mood, a.x + b.x AS total FROM b WHERE b.x <= a.x AND b.x >= a.x - 2 ORDER BY b.x DESC, b.id LIMIT 1) n ON true;
SELECT a.id, b.id AS other FROM a JOIN b ON b.s = a.s WHERE b.x = (SELECT max(x) FROM b m WHERE m.s = b.s AND m.x <= a.y);
SELECT a.id, b.id AS other FROM a JOIN b ON b.s = a.s AND b.aid <= a.y
WHERE NOT EXISTS (SELECT FROM b m WHERE m.s = b.s AND m.aid <= a.y AND m.aid > b.aid);
SELECT a.id, b.id AS other FROM a LEFT JOIN b ON b.aid > a.x AND b.ok
LEFT JOIN b m ON m.aid > a.x AND m.aid < b.aid AND m.ok WHERE m.id IS NULL;
-- Not every nearer row is a rival.
SELECT a.id, b.id AS other FROM a JOIN b ON b.aid > a.x WHERE NOT EXISTS (SELECT FROM b m WHERE m.aid > a.x AND m.aid < b.aid AND m.ok);
SELECT a.id, extract(epoch FROM min(a.at - p.at)) AS since, min(n.at) AS next
FROM a LEFT JOIN e p ON p.at < a.at AND a.at - p.at < interval '1 minute' LEFT JOIN a n ON n.at > a.at GROUP BY a.id;
SELECT a.id, (SELECT id FROM a p WHERE p.x <= a.x AND p.id <> a.id ORDER BY x DESC, id LIMIT 1) AS previous FROM a;
-- The outer rows have nulls that their table lacks.
SELECT a.id, (SELECT max(x) FROM c WHERE x < coalesce(b.x, 3)) AS v FROM a LEFT JOIN b ON b.aid = a.id;
-- The second search begins at the result of the first.
SELECT a.id, n.x, (SELECT min(at) FROM t WHERE at > n.at) AS v
FROM a, LATERAL (SELECT x, at FROM e WHERE at >= a.at ORDER BY at, x LIMIT 1) n;
SELECT v.id, (SELECT max(total) FROM v0 p WHERE p.total < v.total) AS previous FROM v0 v;
