# The last bid of each bidder on each auction.
pipeline: q18
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  last_bids:
    from: bids
    steps:
      - dedup: {by: [bidder, auction], keep: last}
sinks:
  result:
    from: last_bids
    file: {dir: "${NEXMARK_OUT:-results}"}
    changes: {op: op}
    fields: [op, auction, bidder, price, channel, url, ts, extra]
