WITH b AS (SELECT *, time_bucket(INTERVAL 10 SECOND, ts) AS window_start FROM bids),
highest AS (SELECT window_start, max(price) AS price FROM b GROUP BY ALL)
SELECT auction, bidder, price, ts, extra FROM b JOIN highest USING (window_start, price)
