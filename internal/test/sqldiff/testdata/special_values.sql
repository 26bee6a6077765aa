-- NaN enters and leaves sums, in changing groups and in frames.
SELECT p, sum(odd), avg(odd)::numeric(10,3), min(odd), max(odd), var_pop(odd)::numeric(10,3), count(DISTINCT odd) FROM c GROUP BY p;
SELECT p, q, sum(odd) OVER (ORDER BY p, q ROWS 1 PRECEDING) AS near, sum(odd) OVER (ORDER BY p, q) AS running FROM c;
SELECT k, sum((CASE x WHEN 4 THEN 'NaN' ELSE x::text END)::numeric(4)) FROM e GROUP BY k;
SELECT l.odd, count(*) FROM c l JOIN c r USING (odd) GROUP BY 1;
-- Infinite times as keys, extremes and bounds.
SELECT until, until::date AS day, count(*) FROM b GROUP BY until;
SELECT x, min(until), max(until) FROM b GROUP BY x;
SELECT a.id, count(b.id) FROM a LEFT JOIN b ON a.at < b.until GROUP BY a.id;
SELECT id, count(*) OVER (ORDER BY until RANGE interval '1 hour' PRECEDING) FROM b;
SELECT id, extract(month FROM until) AS month FROM b;
-- Enums have their declared order.
SELECT mood, count(*), rank() OVER (ORDER BY mood) FROM b GROUP BY ROLLUP (mood);
SELECT x, min(mood), max(mood), array_agg(mood ORDER BY mood DESC) FROM b GROUP BY x;
SELECT id, mood FROM b WHERE mood > 'sad' ORDER BY mood, id LIMIT 3;
SELECT l.id, r.id AS other FROM b l JOIN b r ON l.mood = r.mood OR l.mood < r.mood AND l.x = r.x;
-- A char equals a longer one, and a text without its padding.
SELECT code, code = 'a' AS is_a, count(*), max(code) FROM c GROUP BY code;
SELECT p, q, a.id FROM c JOIN a ON a.s = c.code;
SELECT p, q, a.id FROM c JOIN a ON a.s::char(5) = c.code;
SELECT code::text FROM (SELECT code FROM c INTERSECT SELECT s::char(2) FROM a) s;
SELECT clock, min(clock + interval '23 hours'), count(*) FROM e WHERE clock > '00:30' GROUP BY clock;
-- Whole rows, and json in states.
SELECT a.id, row_to_json(b)::text, to_jsonb(b) - 'until' AS doc FROM a LEFT JOIN b ON b.aid = a.id;
SELECT a.id, to_json(s)::text FROM a LEFT JOIN (SELECT k, max(clock) FROM e GROUP BY k) s ON s.k = a.x;
SELECT p, json_agg(c ORDER BY q)::text AS rows, json_object_agg(q, odd ORDER BY q)::text AS odds FROM c GROUP BY p;
SELECT j, (SELECT count(*) FROM b WHERE x = (j ->> 'x')::int) FROM (SELECT json_build_object('x', x) AS j FROM a) s;
