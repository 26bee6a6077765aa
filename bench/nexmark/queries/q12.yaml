# The number of bids of each bidder in ten seconds of processing time.
pipeline: q12
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  counts:
    from: bids
    steps:
      - window: {tumbling: 10s, by: batch}
      - group_by: [bidder]
      - aggregate: {n: count()}
        emit: updates
sinks:
  result:
    from: counts
    file: {dir: "${NEXMARK_OUT:-results}"}
    changes: {op: op}
    fields: [op, bidder, n, window_start]
