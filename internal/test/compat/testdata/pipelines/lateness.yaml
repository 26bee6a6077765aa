# Windows that late rows correct, windows that are hidden while they are open, a lookup by an untyped key, and sinks
# without `fields`. Only the scores have late records. The limits in batch time are a century, so that the results do
# not depend on the date of the run.
pipeline: lateness
ledger: {retention: {age: 0s}}

sources:
  scores:
    file: {paths: [in/scores.jsonl]}
    decode: json
    types: {id: int, team: string, points: int, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
  sales:
    file: {paths: [in/sales.jsonl]}
    decode: json
    types: {id: int, team: string, points: int, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
  till_changes:
    file: {paths: [in/tills.jsonl]}
    decode: json
    types: {floor: string}

states:
  tills: {latest: {from: till_changes, key: till, fields: [floor]}}

streams:
  board:
    from: scores
    steps:
      - window: {tumbling: 10m, allowed_lateness: 30m, retention: 36500d}
      - group_by: [team]
      - aggregate: {points: sum(points)}
        timing: timing
  rallies:
    from: scores
    steps:
      - window: {session: 4m, allowed_lateness: 30m, retention: 36500d}
      - group_by: [team]
      - aggregate: {points: sum(points)}
  hours:
    from: scores
    steps:
      - window: {tumbling: 1h, allowed_lateness: 30m, early_results: 36500d, retention: 36500d}
      - group_by: [team]
      - aggregate: {points: sum(points)}
  first_sales:
    from: sales
    steps:
      - dedup: {by: [id], ttl: 10m}
  last_hour:
    from: first_sales
    steps:
      - window: {sliding: 1h, every: 5m, hide_open: true, retention: 36500d}
      - group_by: [team]
      - aggregate: {points: sum(points), kinds: count_distinct(points)}
  visits:
    from: first_sales
    steps:
      - window: {session: 7m, hide_open: true, retention: 36500d}
      - group_by: [team]
      - aggregate: {n: count()}
  floors:
    from: sales
    steps:
      - lookup: {state: tills, key: till, as: t}
      - set: {floor: t.floor}
      - group_by: [floor]
      - aggregate: {n: count()}

sinks:
  board: {from: board, changes: {op: op}, file: {dir: out/board}}
  rallies: {from: rallies, changes: {op: op}, file: {dir: out/rallies}}
  hours: {from: hours, changes: {op: op}, file: {dir: out/hours}}
  copied: {from: scores, file: {dir: out/copied}}
  lake: {from: first_sales, encode: parquet, file: {dir: out/lake}}
