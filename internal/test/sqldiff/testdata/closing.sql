-- waits
SELECT l.k, l.window_start, n, s FROM (SELECT k, window_start, window_end, count(*) AS n FROM t, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) l
JOIN (SELECT k, window_start, window_end, max(s) AS s FROM u, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) r USING (k, window_start);
-- waits
SELECT l.k, l.window_end, r.window_end AS other, n, s FROM (SELECT k, window_start, window_end, count(*) AS n FROM t, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) l
FULL JOIN (SELECT k, window_start, window_end, max(s) AS s FROM u, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) r
ON l.k = r.k AND l.window_end = r.window_end AND n > 1;
-- waits
SELECT l.k, l.n, r.n AS before FROM (SELECT k, window_start, window_end, count(*) AS n FROM t, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) l
LEFT JOIN (SELECT k, window_start, window_end, count(*) AS n FROM t, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) r
ON l.k IS NOT DISTINCT FROM r.k AND l.window_start = r.window_end;
-- waits
SELECT l.n, r.s FROM (SELECT k, window_start, window_end, sum(x) AS n FROM t, hop(at, interval '40 seconds', interval '1 minute') GROUP BY 1, 2, 3) l
LEFT JOIN (SELECT k, window_start, window_end, max(s) AS s FROM u, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) r
ON l.window_start + interval '2 minutes' = r.window_start AND l.n > r.k;
-- waits
SELECT l.x, r.s FROM (SELECT * FROM t, hop(at, interval '40 seconds', interval '1 minute')) l
LEFT JOIN (SELECT * FROM u, tumble(at, interval '1 minute')) r USING (k, window_end);
-- waits
SELECT x, at FROM (SELECT * FROM t, tumble(at, interval '1 minute')) l
WHERE NOT EXISTS (SELECT FROM (SELECT * FROM u, tumble(at, interval '1 minute')) r WHERE r.k = l.k AND r.window_start = l.window_start);
-- waits
SELECT at, max(x) OVER (PARTITION BY window_start) FROM t, tumble(at, interval '1 minute');
-- waits
WITH counts AS (SELECT k, window_start, window_end, sum(x) AS n FROM t, hop(at, interval '40 seconds', interval '1 minute') GROUP BY 1, 2, 3)
SELECT k, window_end, n FROM counts JOIN (SELECT window_end, max(n) AS n FROM counts GROUP BY 1) most USING (window_end, n);
-- waits
SELECT * FROM (SELECT k, window_start, rank() OVER (PARTITION BY window_start ORDER BY n DESC) AS place
  FROM (SELECT k, window_start, window_end, count(*) AS n FROM t, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) counts) ranked WHERE place <= 2;
-- waits
SELECT * FROM (SELECT k, x, window_end, dense_rank() OVER (PARTITION BY k > 1, window_end ORDER BY x) AS place
  FROM t, hop(at, interval '40 seconds', interval '1 minute')) ranked WHERE place <= 2;
-- waits
SELECT window_start, sum(x), count(*) FROM (
  SELECT DISTINCT ON (window_start, k) * FROM t, tumble(at, interval '1 minute') ORDER BY window_start, k, at DESC) latest GROUP BY 1;
-- waits
SELECT DISTINCT ON (window_start) window_start, l.at, r.at AS other FROM (SELECT * FROM t, tumble(at, interval '1 minute')) l
JOIN (SELECT * FROM u, tumble(at, interval '1 minute')) r USING (window_start)
ORDER BY window_start, l.at, r.at DESC;
-- waits
SELECT window_start, count(*), max(r.s), min(w.n) FROM (SELECT k, window_start, window_end, count(*) AS n FROM t, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) l
LEFT JOIN (SELECT k, window_start, window_end, max(s) AS s FROM u, tumble(at, interval '1 minute') GROUP BY 1, 2, 3) r USING (k, window_start)
JOIN (SELECT window_start, count(*) AS n FROM u, tumble(at, interval '1 minute') GROUP BY 1) w USING (window_start) GROUP BY 1;
-- waits
SELECT t.at, u.at AS second, z.at AS third FROM t
LEFT JOIN u ON u.k = t.k AND u.at BETWEEN t.at + interval '0 seconds' AND t.at + interval '60 seconds'
LEFT JOIN t z ON z.k = t.k AND z.at BETWEEN t.at + interval '0 seconds' AND t.at + interval '90 seconds';
-- waits
SELECT t.at, u.at AS second, z.at AS third FROM t
JOIN u ON u.k = t.k AND u.at BETWEEN t.at - interval '60 seconds' AND t.at + interval '60 seconds'
JOIN t z ON z.k = t.k AND z.at BETWEEN u.at - interval '30 seconds' AND u.at + interval '90 seconds';
-- waits
SELECT t.at, u.at AS second, z.at AS third FROM t
LEFT JOIN u ON u.k = t.k AND u.at BETWEEN t.at - interval '90 seconds' AND t.at - interval '10 seconds'
LEFT JOIN t z ON z.k = t.k AND z.at BETWEEN t.at - interval '60 seconds' AND t.at + interval '20 seconds' AND z.x <> t.x;
-- waits
SELECT t.at, u.at AS second, z.at AS third FROM t
FULL JOIN u ON coalesce(u.k, 0) = coalesce(t.k, 0) AND u.at BETWEEN t.at + interval '10 seconds' AND t.at + interval '90 seconds'
FULL JOIN t z ON z.k = t.k AND z.at BETWEEN u.at - interval '60 seconds' AND u.at + interval '60 seconds';
-- waits
SELECT t.at, u.at AS second, z.at AS third FROM t
LEFT JOIN u ON u.k = t.k AND u.at BETWEEN t.at - interval '30 seconds' AND t.at + interval '60 seconds'
RIGHT JOIN t z ON z.k = t.k AND z.at BETWEEN u.at + interval '0 seconds' AND u.at + interval '90 seconds';
-- waits
SELECT t.at, u.at AS second, z.at AS third FROM u, u z, t
WHERE u.k = t.k AND z.k = t.k AND u.at BETWEEN t.at - interval '60 seconds' AND t.at + interval '60 seconds'
AND z.at BETWEEN t.at - interval '20 seconds' AND t.at + interval '90 seconds'
AND NOT EXISTS (SELECT FROM t w WHERE w.x = t.x AND w.at > u.at AND w.at < t.at + interval '2 minutes');
