SELECT * FROM (SELECT auction, bidder, price, ts, side_value(MOD(auction, CAST(10000 AS BIGINT))) AS `value` FROM bids)
WHERE `value` IS NOT NULL
