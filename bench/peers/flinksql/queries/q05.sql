WITH counts AS (
  SELECT window_start, window_end, auction, COUNT(*) AS n
  FROM TABLE(HOP(TABLE bids, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND))
  GROUP BY window_start, window_end, auction
),
most AS (SELECT window_start, window_end, MAX(n) AS n FROM counts GROUP BY window_start, window_end)
SELECT c.window_start, c.auction, c.n
FROM counts c JOIN most m ON c.window_start = m.window_start AND c.window_end = m.window_end AND c.n = m.n
