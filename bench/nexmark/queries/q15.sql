SELECT strftime(ts, '%Y-%m-%d') AS day,
  count(*) AS bids,
  count(*) FILTER (price < 10000) AS low_bids,
  count(*) FILTER (price >= 10000 AND price < 1000000) AS mid_bids,
  count(*) FILTER (price >= 1000000) AS high_bids,
  count(DISTINCT bidder) AS bidders,
  count(DISTINCT bidder) FILTER (price < 10000) AS low_bidders,
  count(DISTINCT bidder) FILTER (price >= 10000 AND price < 1000000) AS mid_bidders,
  count(DISTINCT bidder) FILTER (price >= 1000000) AS high_bidders,
  count(DISTINCT auction) AS auctions,
  count(DISTINCT auction) FILTER (price < 10000) AS low_auctions,
  count(DISTINCT auction) FILTER (price >= 10000 AND price < 1000000) AS mid_auctions,
  count(DISTINCT auction) FILTER (price >= 1000000) AS high_auctions
FROM bids GROUP BY ALL
