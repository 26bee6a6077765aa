SELECT b.auction, b.bidder, b.price, b.channel, b.url, b.ts, b.extra, a.item, a.description, a.`initial`, a.reserve,
  a.ts AS opened, a.expires, a.seller, a.category, a.extra AS auction_extra
FROM bids b JOIN auctions a ON b.auction = a.id WHERE a.category = 10
