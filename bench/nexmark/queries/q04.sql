WITH sold AS (
  SELECT b.auction, a.category, max(b.price) AS paid
  FROM bids b JOIN auctions a ON b.auction = a.id AND b.ts BETWEEN a.ts AND a.expires
  GROUP BY ALL
)
SELECT category, avg(paid) AS average FROM sold GROUP BY ALL
