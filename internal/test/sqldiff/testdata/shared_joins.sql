-- These joins read c by p from one index, each with its own filter and columns.
SELECT a.s AS c1, c.x FROM a JOIN c ON c.p = a.id;
SELECT a.id AS c1, c.n, c.code FROM a JOIN c ON c.p = a.x WHERE c.x > 1 AND a.y IS NOT NULL;
SELECT a.id AS c1, c.q FROM a LEFT JOIN c ON c.p = a.x AND c.n > 0;
SELECT a.x AS c1, c.x FROM a LEFT JOIN c ON c.p = a.x AND c.x <> a.y;
SELECT a.s AS c1 FROM a WHERE EXISTS (SELECT FROM c WHERE c.p = a.x AND c.x < 3);
SELECT a.s AS c1 FROM a WHERE NOT EXISTS (SELECT FROM c WHERE c.p = a.id);
SELECT c.x AS c1, c.q FROM c WHERE EXISTS (SELECT FROM c i WHERE i.p = c.p AND i.x <> c.x);
SELECT c.x AS c1, i.n FROM c JOIN c i ON i.p = c.p WHERE i.q > 0;
-- The key of this index can be null, and changes. The rows of its readers are not distinct.
SELECT b.ok AS c1 FROM b JOIN a ON a.id = b.aid;
SELECT b.s AS c1, count(*) AS n, sum(c.x) AS x FROM a JOIN b ON b.aid = a.id JOIN c ON c.p = a.id GROUP BY 1;
SELECT a.id AS c1, d.twice FROM a LEFT JOIN (SELECT aid, coalesce(x, 0) * 2 AS twice FROM b WHERE ok) d ON d.aid = a.x;
SELECT a.id AS c1 FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.aid = a.x AND b.x + a.y > 3);
-- Here null keys match.
SELECT a.id AS c1, b.s FROM a LEFT JOIN b ON b.aid IS NOT DISTINCT FROM a.x;
SELECT c.q AS c1, b.x FROM c LEFT JOIN b ON b.aid IS NOT DISTINCT FROM c.x;
