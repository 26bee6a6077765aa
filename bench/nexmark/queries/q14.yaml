# Calculation: high bids, with their time of day and a count of letters.
pipeline: q14
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  high:
    from: bids
    steps:
      - set: {price: decimal("0.908") * price}
      - filter: price > 1000000 && price < 50000000
      - set:
          part: 'hour(ts) >= 8 && hour(ts) <= 18 ? "day" : hour(ts) <= 6 || hour(ts) >= 20 ? "night" : "other"'
          cs: len(extra) - len(replace(extra, "c", ""))
sinks:
  result:
    from: high
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, bidder, price, part, ts, extra, cs]
