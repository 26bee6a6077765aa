# All bids, in files that are partitioned by time.
pipeline: q10
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  dated:
    from: bids
    steps:
      - set:
          dt: date(ts)
          hm: format_time(ts, "%H:%M")
sinks:
  result:
    from: dated
    file: {dir: "${NEXMARK_OUT:-results}", by: {field: ts, unit: hour}}
    fields: [auction, bidder, price, ts, extra, dt, hm]
