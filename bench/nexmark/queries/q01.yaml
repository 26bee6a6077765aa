# Currency conversion.
pipeline: q01
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  euros:
    from: bids
    steps:
      - set: {price: decimal("0.908") * price}
sinks:
  result:
    from: euros
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, bidder, price, ts, extra]
