WITH sold AS (
  SELECT a.id, a.category, MAX(b.price) AS paid
  FROM bids b JOIN auctions a ON b.auction = a.id AND b.ts BETWEEN a.ts AND a.expires
  GROUP BY a.id, a.category
)
SELECT category, AVG(CAST(paid AS DOUBLE)) AS average FROM sold GROUP BY category
