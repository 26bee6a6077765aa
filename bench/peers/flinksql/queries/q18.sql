SELECT auction, bidder, price, channel, url, ts, extra
FROM (
  SELECT *, ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY arrived DESC) AS place
  FROM (SELECT *, PROCTIME() AS arrived FROM bids)
)
WHERE place = 1
