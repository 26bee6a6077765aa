# Pass-through.
pipeline: q00
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  all:
    from: bids
    steps:
      - keep: [auction, bidder, price, ts, extra]
sinks:
  result:
    from: all
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, bidder, price, ts, extra]
