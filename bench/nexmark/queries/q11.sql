WITH gaps AS (SELECT bidder, ts, ts - lag(ts) OVER (PARTITION BY bidder ORDER BY ts) AS gap FROM bids),
numbered AS (
  SELECT *, count(*) FILTER (gap >= INTERVAL 10 SECOND) OVER (PARTITION BY bidder ORDER BY ts) AS session FROM gaps
)
SELECT bidder, count(*) AS n, min(ts) AS window_start, max(ts) + INTERVAL 10 SECOND AS window_end
FROM numbered GROUP BY bidder, session
