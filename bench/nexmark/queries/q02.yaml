# Selection: the bids on some auctions.
pipeline: q02
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  chosen:
    from: bids
    steps:
      - filter: auction % 123 == 0
sinks:
  result:
    from: chosen
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, price]
