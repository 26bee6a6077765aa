# Hot items: the auctions with the most bids in ten seconds, every two seconds.
pipeline: q05
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
    time: {field: ts, lateness: 4s}
streams:
  counts:
    from: bids
    steps:
      - window: {sliding: 10s, every: 2s}
      - group_by: [auction]
      - aggregate: {n: count()}
  most:
    from: counts
    steps:
      - window: {tumbling: 2s}
      - aggregate: {n: max(n)}
  hottest:
    from: counts
    steps:
      - join: {with: most, on: {window_end: window_end, n: n}, window: {tumbling: 2s}, as: m}
sinks:
  result:
    from: hottest
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [window_start, auction, n]
