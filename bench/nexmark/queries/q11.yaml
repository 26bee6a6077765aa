# The number of bids in each session of a bidder.
pipeline: q11
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
    time: {field: ts, lateness: 4s}
streams:
  sessions:
    from: bids
    steps:
      - window: {session: 10s}
      - group_by: [bidder]
      - aggregate: {n: count()}
sinks:
  result:
    from: sessions
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [bidder, n, window_start, window_end]
