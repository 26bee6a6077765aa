-- An aggregate reads the join that its query has anyway.
SELECT b.id, b.x FROM b, a
WHERE a.id = b.aid AND a.x BETWEEN 0 AND 6 AND a.y < 100 AND b.x = (SELECT max(x) FROM b i WHERE i.aid = a.id);
SELECT sum(c.x) AS total FROM a, c
WHERE a.id = c.p AND a.s IN ('a', 'b', 'ab', '') AND c.n <= (SELECT avg(n) FROM c i WHERE i.p = a.id);
SELECT c.q, g.n FROM a JOIN c ON c.p = a.id
JOIN (SELECT i.p, count(*) AS n FROM c i JOIN b ON b.x = i.x GROUP BY 1 HAVING count(*) < 9) g ON g.p = a.id
WHERE a.x BETWEEN 0 AND 6 AND a.y < 100;
-- Joins store the rest of a key, so that equal rows differ.
SELECT a.s, c.x FROM a JOIN c ON c.p = a.id;
SELECT a.s, c.x FROM a FULL JOIN c ON c.p = a.x AND c.x < a.y;
SELECT c.p, c.x FROM c WHERE NOT EXISTS (SELECT FROM c i WHERE i.p = c.p AND i.x > c.x);
