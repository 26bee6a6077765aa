# Bids, distinct bidders and distinct auctions of each channel and day, by price range.
pipeline: q16
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  report:
    from: bids
    steps:
      - set:
          day: date(ts)
          low: price < 10000
          mid: price >= 10000 && price < 1000000
          high: price >= 1000000
      - group_by: [channel, day]
      - aggregate:
          minute: max(format_time(ts, "%H:%M"))
          bids: count()
          low_bids: count_if(low)
          mid_bids: count_if(mid)
          high_bids: count_if(high)
          bidders: count_distinct(bidder)
          low_bidders: 'count_distinct(low ? bidder : nil)'
          mid_bidders: 'count_distinct(mid ? bidder : nil)'
          high_bidders: 'count_distinct(high ? bidder : nil)'
          auctions: count_distinct(auction)
          low_auctions: 'count_distinct(low ? auction : nil)'
          mid_auctions: 'count_distinct(mid ? auction : nil)'
          high_auctions: 'count_distinct(high ? auction : nil)'
sinks:
  result:
    from: report
    file: {dir: "${NEXMARK_OUT:-results}"}
    changes: {op: op}
    fields: [op, channel, day, minute, bids, low_bids, mid_bids, high_bids, bidders, low_bidders, mid_bidders,
             high_bidders, auctions, low_auctions, mid_auctions, high_auctions]
