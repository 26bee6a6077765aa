# Bids with a value from a side input.
pipeline: q13
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
states:
  side:
    static:
      file: {paths: ["${NEXMARK_DATA:-data}/side.jsonl"]}
      decode: json
      types: {key: int, value: string}
      key: key
streams:
  enriched:
    from: bids
    steps:
      - lookup: {state: side, key: auction % 10000, kind: inner, as: s}
      - set: {value: s.value}
sinks:
  result:
    from: enriched
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, bidder, price, ts, value]
