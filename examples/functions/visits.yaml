# Calls Go functions. main.go registers family(), section() and chosen() with their types and dependencies.
pipeline: visits

on_bad_record: skip

sources:
  visits:
    file: {paths: [data/visits.jsonl]}       # relative to this file
    decode: json
    types: {agent: string, path: string}

streams:
  by_family:
    from: visits
    steps:
      - set:
          family: family(agent) ?? "unknown"
          section: section(path)
      - group_by: [family, section]
      - aggregate: {visits: count()}

  sample:                                    # one in four, the same ones in every replay
    from: visits
    steps:
      - filter: chosen(4)
      - group_by: [path]
      - aggregate: {visits: count()}
