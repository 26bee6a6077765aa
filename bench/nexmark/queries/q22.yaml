# The directories in each bid's URL.
pipeline: q22
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  directories:
    from: bids
    steps:
      - set:
          parts: split(url, "/")
      - set: {dir1: "parts[3]", dir2: "parts[4]", dir3: "parts[5]"}
sinks:
  result:
    from: directories
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, bidder, price, channel, dir1, dir2, dir3]
