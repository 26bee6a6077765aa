SELECT interval '6' hour::text AS a, interval '-90' minute::text AS b, interval '14' month::text AS c, interval '2' year::text AS d,
  interval '1.9' day::text AS e, interval '1 year 5 months 3 days' year::text AS f, interval '1-2' year to month::text AS g;
SELECT interval '1 02:03:04.5' day to hour::text AS a, interval '-02:03:04' hour to minute::text AS b, NULL::interval day::text AS c,
  interval '-1:30' minute to second::text AS d, interval '-1.255' second(2)::text AS e, interval(0) '1.5 s'::text AS f;
SELECT id, (x * interval '1' hour)::interval day to second::text AS span FROM a;
SELECT id, s LIKE 'a!%' ESCAPE '!' AS a, s NOT ILIKE '%B' AS b, s SIMILAR TO '(a|b)%' AS c, s LIKE ANY (ARRAY['a%', '%b']) AS d FROM a;
SELECT id, x IN (1, 2) AS a, s::varchar NOT IN ('a', 'b') AS b, x BETWEEN SYMMETRIC y AND 2 AS c, (x, y) < (2, 2) AS d FROM a;
SELECT id, trim(LEADING 'a' FROM s) AS a, substring(s FROM 2) AS b, position('b' IN s) AS c, overlay(s PLACING 'x' FROM 1) AS d FROM a;
SELECT id, CASE x WHEN 1 THEN 'one' END AS a, nullif(x, -1) AS b, (x, y) IS DISTINCT FROM (1, 2) AS c, concat(s, NULL, 'x') AS d FROM a;
