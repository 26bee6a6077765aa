WITH sold AS (
  SELECT b.auction, a.seller, b.price, b.ts
  FROM bids b JOIN auctions a ON b.auction = a.id AND b.ts BETWEEN a.ts AND a.expires
  QUALIFY row_number() OVER (PARTITION BY b.auction ORDER BY b.price DESC, b.ts) = 1
)
SELECT seller, auction, avg(price) OVER (PARTITION BY seller ORDER BY ts, auction ROWS 9 PRECEDING) AS average
FROM sold
