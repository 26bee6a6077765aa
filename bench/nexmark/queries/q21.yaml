# The id of each bid's channel, from its name or its URL.
pipeline: q21
sources:
  bids:
    file: {paths: ["${NEXMARK_DATA:-data}/bids.jsonl"]}
    decode: json
    types: {auction: int, bidder: int, price: int, channel: string, url: string, ts: timestamp, extra: string}
streams:
  identified:
    from: bids
    steps:
      - set: {name: lower(channel)}
      - set:
          channel_id: >-
            name == "apple" ? "0" : name == "google" ? "1" : name == "facebook" ? "2" : name == "baidu" ? "3" :
            regex_extract(url, "(?:^|&)channel_id=([^&]*)")
      - filter: channel_id != nil
sinks:
  result:
    from: identified
    file: {dir: "${NEXMARK_OUT:-results}"}
    fields: [auction, bidder, price, channel, channel_id]
