SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC, ts, bidder, channel, extra, url) AS place
FROM bids QUALIFY place <= 10
