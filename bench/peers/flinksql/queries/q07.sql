WITH b AS (SELECT * FROM TABLE(TUMBLE(TABLE bids, DESCRIPTOR(ts), INTERVAL '10' SECOND))),
highest AS (SELECT window_start, window_end, MAX(price) AS price FROM b GROUP BY window_start, window_end)
SELECT b.auction, b.bidder, b.price, b.ts, b.extra
FROM b JOIN highest h ON b.window_start = h.window_start AND b.window_end = h.window_end AND b.price = h.price
