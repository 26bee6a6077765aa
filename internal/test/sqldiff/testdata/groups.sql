SELECT count(*) FROM a GROUP BY x > 0 AND y > 0 HAVING x > 0 AND y > 0;
SELECT x > 0 AND y > 0 AS positive, count(*) FROM a GROUP BY 1, s HAVING count(*) > 0 AND (x > 0 AND y > 0) AND s IS NOT NULL;
SELECT count(*) FROM a GROUP BY x, x > 0 AND y > 0 AND s > '' HAVING x > 0 AND y > 0 AND s > '';
SELECT count(*) FROM a GROUP BY x > 0, y > 0, x > 0 AND y > 0 HAVING x > 0 AND y > 0;
