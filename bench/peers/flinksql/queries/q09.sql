SELECT auction, bidder, price, ts, extra, item, description, `initial`, reserve, opened, expires, seller, category,
  auction_extra
FROM (
  SELECT b.auction, b.bidder, b.price, b.ts, b.extra, a.item, a.description, a.`initial`, a.reserve, a.ts AS opened,
    a.expires, a.seller, a.category, a.extra AS auction_extra,
    ROW_NUMBER() OVER (PARTITION BY b.auction ORDER BY b.price DESC, b.ts, b.bidder) AS place
  FROM bids b JOIN auctions a ON b.auction = a.id AND b.ts BETWEEN a.ts AND a.expires
)
WHERE place = 1
