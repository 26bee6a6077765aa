WITH counts AS (
  SELECT time_bucket(INTERVAL 2 SECOND, ts) - to_seconds(2 * slides) AS window_start, auction, count(*) AS n
  FROM bids, range(5) r(slides) GROUP BY ALL
),
most AS (SELECT window_start, max(n) AS n FROM counts GROUP BY ALL)
SELECT window_start, auction, n FROM counts JOIN most USING (window_start, n)
