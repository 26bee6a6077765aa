SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC, ts, bidder) AS place
FROM bids QUALIFY place <= 10
