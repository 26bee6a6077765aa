# The ten highest bids of each auction.
pipeline: q19
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  best:
    from: bids
    steps:
      - top_n: {rows: 10, by: [price desc, ts, bidder], per: [auction], rank: place}
sinks:
  result:
    from: best
    file: {dir: "${NEXMARK_OUT:-results}"}
    changes: {op: op}
    fields: [op, auction, bidder, price, channel, url, ts, extra, place]
