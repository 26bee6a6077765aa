# A pipeline that needs no server and never ends, for deploy/check.
pipeline: visits
batch: {interval: 200ms}
sources:
  visits:
    generate: {kind: users, rate: 100, partitions: 2}
    decode: json
streams:
  pages:
    from: visits
    steps:
      - group_by: [page]
      - aggregate: {visits: count()}
