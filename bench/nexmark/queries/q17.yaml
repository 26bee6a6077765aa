# Statistics of each auction and day.
pipeline: q17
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
      - group_by: [auction, day]
      - aggregate:
          bids: count()
          low_bids: count_if(low)
          mid_bids: count_if(mid)
          high_bids: count_if(high)
          lowest: min(price)
          highest: max(price)
          average: avg(price)
          total: sum(price)
sinks:
  result:
    from: report
    file: {dir: "${NEXMARK_OUT:-results}"}
    changes: {op: op}
    fields: [op, auction, day, bids, low_bids, mid_bids, high_bids, lowest, highest, average, total]
