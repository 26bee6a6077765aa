-- The windows depend on when the pipeline runs, so only the totals are compared.
-- compare: SELECT bidder, sum(n) AS n FROM ours GROUP BY ALL
SELECT bidder, count(*) AS n FROM bids GROUP BY ALL
