SELECT auction, bidder, price, channel, url, ts, extra FROM (SELECT *, row_number() OVER () AS line FROM bids)
QUALIFY row_number() OVER (PARTITION BY bidder, auction ORDER BY line DESC) = 1
