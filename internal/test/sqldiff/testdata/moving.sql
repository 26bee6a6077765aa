SELECT id FROM a WHERE at > now() - interval '1 minute';
SELECT k, x FROM e WHERE at BETWEEN now() - interval '40 seconds' AND now();
SELECT k, at >= now() AS due, at + interval '1 minute' > now() AS fresh FROM e;
SELECT k, count(*) FILTER (WHERE at > now() - interval '20 seconds') AS short, count(*) FILTER (WHERE now() - at < interval '1 minute') AS long
FROM e GROUP BY k;
SELECT k, CASE WHEN now() - x * interval '20 seconds' < at THEN 'open' WHEN at IS NULL THEN 'never' ELSE 'closed' END AS status FROM e;
SELECT k, max(at) AS last FROM e GROUP BY k HAVING max(at) > now() - interval '40 seconds';
SELECT date_trunc('minute', at AT TIME ZONE 'Asia/Kathmandu') AS minute, count(*) FILTER (WHERE at < now()) AS n FROM e GROUP BY 1;
SELECT id FROM b WHERE born > current_date - 458 OR extract(dow FROM now()) IN (1, 2);
SELECT id FROM b WHERE born >= current_date - interval '1 year 3 months 3 days' AND extract(day FROM age(now(), born)) < 4;
SELECT id FROM a WHERE to_char(at, 'MI') = to_char(now(), 'MI');
SELECT id FROM a WHERE abs(extract(epoch FROM now() - at)) / 20 <= x;
SELECT id FROM a WHERE date_trunc('minute', now()) = ANY (ARRAY[at, at + interval '20 seconds']);
SELECT k, at + x * interval '20 seconds' > now() AS open FROM e WHERE at > now() - interval '40 seconds' AND at + k * interval '1 minute' >= now();
SELECT k, now() - x * interval '20 seconds' < at AS open FROM e WHERE at > now() - interval '40 seconds';
-- A condition that fails matters only where it is reached.
SELECT id, CASE WHEN x <> 0 THEN at + 4 / x * interval '20 seconds' > now() END AS due FROM a;
SELECT id, CASE WHEN x <> 0 THEN at > now() - interval '1 minute' / x END AS due FROM a;
SELECT id FROM (SELECT id, now() - at AS age FROM a) s WHERE age < interval '1 minute';
WITH p AS (SELECT now() - interval '1 minute' AS since) SELECT e.k FROM p, e WHERE e.at > p.since AND e.at < (SELECT now());
SELECT a.id, e.x FROM a JOIN e ON e.k = a.id AND e.at + a.x * interval '20 seconds' > now();
SELECT a.id, e.x FROM a LEFT JOIN e ON e.k = a.id AND e.at > now() AND a.at < now();
SELECT a.id, e.x FROM a LEFT JOIN e ON e.k = a.id AND e.at + a.x * interval '20 seconds' > now();
SELECT a.id, e.x FROM a FULL JOIN e ON e.k = a.id AND greatest(e.at, a.at) > now();
SELECT id FROM a WHERE NOT EXISTS (SELECT FROM e WHERE e.k = a.id AND e.at > now() - a.x * interval '20 seconds');
SELECT id, (SELECT count(*) FROM e WHERE e.k = a.id AND e.at > now()) AS n FROM a;
-- The clock makes the operators of event time ordinary ones.
SELECT window_start, count(*) AS n FROM t, tumble(at, interval '1 minute') WHERE at > now() GROUP BY 1;
SELECT t.x, u.s FROM t JOIN u ON t.k = u.k AND u.at BETWEEN t.at AND t.at + interval '1 minute' WHERE t.at > now();
SELECT t.x, v.s FROM t, LATERAL (SELECT s FROM u WHERE u.k = t.k AND u.at <= t.at AND u.at > now() ORDER BY u.at DESC LIMIT 1) v;
-- Subqueries as bounds.
SELECT id FROM a WHERE n > (SELECT avg(n) FROM a);
SELECT id, x - (SELECT min(x) FROM e) AS above FROM a WHERE x BETWEEN (SELECT min(x) FROM e) AND (SELECT max(x) - 1 FROM b);
SELECT k FROM e, (SELECT min(x) AS low, max(x) AS high FROM c) r WHERE e.x > r.low AND e.x <= r.high;
SELECT k, count(*) FILTER (WHERE x = (SELECT max(x) FROM a)) AS n FROM e GROUP BY k;
SELECT k FROM e GROUP BY k HAVING count(*) >= (SELECT count(*) / 4 FROM e);
SELECT id, x >= coalesce((SELECT x FROM b WHERE id = 3), 2) AS high FROM a;
SELECT id FROM a WHERE s < (SELECT s FROM b WHERE id = 1) OR x = 1;
SELECT id FROM a WHERE x >= ALL (SELECT x FROM c) OR id = 0;
SELECT id FROM a WHERE x > ALL (SELECT x FROM b WHERE ok) AND y < ANY (SELECT x FROM e);
SELECT id, CASE WHEN (SELECT count(*) FROM c) > 0 THEN x > (SELECT 12 / count(*) FROM c) END AS high FROM a;
-- An infinite time never crosses a boundary.
SELECT id, until > now() AS valid, until + interval '1 minute' <= now() AS over, until::date >= current_date AS today FROM b;
SELECT mood, count(*) FROM b WHERE until > now() - interval '1 minute' GROUP BY mood;
SELECT id FROM b WHERE until < (SELECT max(until) FROM b) AND mood > (SELECT min(mood) FROM b);
SELECT p, q FROM c WHERE odd < (SELECT sum(odd) FROM c) AND code >= (SELECT min(code) FROM c WHERE x > 1);
