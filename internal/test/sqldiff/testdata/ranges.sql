-- Bounds that move with an aggregate.
SELECT id FROM b JOIN (SELECT ok, avg(x) AS usual FROM b GROUP BY 1) g USING (ok) WHERE x > 1.1 * usual;
SELECT id FROM a WHERE x >= (SELECT avg(x) FROM a o WHERE o.s = a.s);
SELECT k, x FROM e WHERE at > (SELECT max(at) - interval '40 seconds' FROM e o WHERE o.k = e.k);
SELECT id FROM b WHERE x < (SELECT sum(x) FROM e WHERE e.k = b.aid);
SELECT id FROM (SELECT id, x, avg(x) OVER (PARTITION BY ok) AS usual FROM b) o WHERE x > usual;
SELECT g.p, count(b.id) AS n FROM (SELECT p, min(x) AS least, max(x) AS most FROM c GROUP BY 1) g
LEFT JOIN b ON b.x BETWEEN least AND most GROUP BY 1;
-- Periods with open ends, and periods that overlap or contain each other.
SELECT a.id, b.id AS other FROM b JOIN a ON (a.x IS NULL OR a.x <= b.aid) AND (a.y IS NULL OR b.aid < a.y);
SELECT l.id, r.id AS other FROM a l JOIN a r ON l.id < r.id AND l.x <= r.y AND r.x <= l.y;
SELECT l.id, r.id AS other FROM a l LEFT JOIN a r ON l.x <= r.x AND r.y <= l.y;
SELECT l.k, r.s FROM e l JOIN e r ON r.at > l.at AND r.at <= l.at + interval '20 seconds';
-- Limits on a difference.
SELECT a.id, e.k FROM a JOIN e ON e.at - a.at BETWEEN interval '-20 seconds' AND interval '40 seconds';
SELECT a.id, e.k FROM a LEFT JOIN e ON abs(extract(epoch FROM a.at - e.at)) <= 20;
SELECT l.id, r.id AS other FROM b l JOIN b r ON abs(l.born - r.born) < 2;
SELECT id FROM a WHERE NOT EXISTS (SELECT FROM c WHERE abs(c.q - a.y) <= 1 AND c.p = a.x);
SELECT a.id, b.id AS other FROM a JOIN b ON 1 < a.x - b.x AND a.x - b.x < 9223372036854775807;
-- The operands fail only in pairs that another condition drops.
SELECT a.id, b.id AS other FROM a JOIN b ON b.x < a.x AND b.aid < 12 / a.x;
SELECT a.id, b.id AS other FROM a LEFT JOIN b ON b.x + 1 = a.x AND b.aid < 12 / a.x;
SELECT a.id, b.id AS other FROM a JOIN b ON b.until = a.at AND a.x < extract(year FROM b.until);
-- The rules of a time zone give the results identities.
SELECT b.id, a.at AT TIME ZONE 'Europe/Oslo' AS local FROM b LEFT JOIN a ON b.x BETWEEN a.x AND a.y;
-- Bounds that have a default.
SELECT id FROM a WHERE x > coalesce((SELECT avg(x) FROM b WHERE b.s = a.s), 1);
SELECT k FROM e WHERE x >= (SELECT count(*) FROM b WHERE b.aid = e.k);
SELECT b.id FROM b LEFT JOIN a ON a.id = b.aid WHERE a.y IS NULL OR b.x < a.y;
-- Conditions that imply inequalities.
SELECT l.id, r.id AS other FROM a l JOIN a r ON NOT (l.y < r.x OR l.x >= r.y);
SELECT l.id, r.id AS other FROM a l LEFT JOIN a r ON greatest(l.x, r.x) < least(l.y, r.y);
SELECT a.id, b.id AS other FROM b JOIN a ON b.x BETWEEN coalesce(a.x, b.x) AND coalesce(a.y, b.x);
SELECT a.id, b.id AS other FROM b JOIN a ON (b.x, b.id) > (a.x, a.id) AND (b.x, b.id) < (a.y, a.id);
