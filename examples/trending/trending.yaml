# Trending tags: every five minutes, the three tags with the most posts in the last ten minutes.
pipeline: trending

sources:
  posts:
    file: {paths: [data/posts.jsonl]}
    decode: json
    types: {at: timestamp, tag: string}
    time: {field: at, lateness: 1m}

streams:
  counts:
    from: posts
    steps:
      - window: {sliding: 10m, every: 5m}
      - group_by: [tag]
      - aggregate: {n: count()}

  # Reads the rows of each window of counts when it closes. Their event time is the window's last nanosecond, so each
  # five-minute window here gets the rows of exactly one window of counts: the one that ends with it.
  best:
    from: counts
    steps:
      - window: {tumbling: 5m}
      - aggregate:
          until: max(window_end)
          top: top(tag, 3, n)
          posts: sum(n)
