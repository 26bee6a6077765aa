SELECT b.auction, b.bidder, b.price, b.ts, b.extra,
  a.item, a.description, a.initial, a.reserve, a.ts AS opened, a.expires, a.seller, a.category,
  a.extra AS auction_extra
FROM bids b JOIN auctions a ON b.auction = a.id AND b.ts BETWEEN a.ts AND a.expires
QUALIFY row_number() OVER (PARTITION BY b.auction ORDER BY b.price DESC, b.ts, b.bidder, b.extra) = 1
