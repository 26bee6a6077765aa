SELECT p.id, p.name, time_bucket(INTERVAL 10 SECOND, p.ts) AS window_start
FROM persons p JOIN auctions a
  ON p.id = a.seller AND time_bucket(INTERVAL 10 SECOND, p.ts) = time_bucket(INTERVAL 10 SECOND, a.ts)
GROUP BY ALL
