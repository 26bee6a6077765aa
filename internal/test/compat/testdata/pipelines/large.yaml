# The layouts for keys with many rows, for short-lived keys and for long lists. The source visits has one user with
# many rows; the source bursts has many users with one row each.
pipeline: large
batch: {max_records: 800}
ledger: {retention: {age: 0s}}

sources:
  visits:
    file: {paths: [in/visits.jsonl]}
    decode: json
    types: {id: int, user: string, page: string, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
  bursts:
    file: {paths: [in/bursts.jsonl]}
    decode: json
    types: {id: int, user: string, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}

streams:
  expiring_list:
    from: visits
    steps:
      - group_by: [user]
      - aggregate: {pages: collect(page)}
        ttl: 30d
  inexact_list:
    from: visits
    steps:
      - group_by: [user]
      - aggregate: {pages: collect(page), total: sum(id / 7.0)}
  session_list:
    from: visits
    steps:
      - window: {session: 1h, retention: 30d}
      - group_by: [user]
      - aggregate: {pages: collect(page)}
  counted_list:
    from: visits
    steps:
      - window: {count: 350, retention: 36500d}
      - group_by: [user]
      - aggregate: {pages: collect(page)}
  short_sessions:
    from: visits
    steps:
      - window: {session: 10s, retention: 6h}
      - group_by: [user]
      - aggregate: {rows: count()}
  rare_visits:
    from: visits
    steps:
      - filter: id % 100 == 0
  join_in_trees:
    from: visits
    steps:
      - join: {with: rare_visits, kind: left, on: {user: user}, within: 6h, as: r}
      - aggregate: {rows: count(), total: "sum(id * len(page) + r.id)"}
  rare_bursts:
    from: bursts
    steps:
      - filter: id % 3 == 0
  join_in_runs:
    from: bursts
    steps:
      - join: {with: rare_bursts, kind: left, on: {user: user}, within: 1h, as: r}
      - aggregate: {rows: count(), total: sum(id), matched: sum(r.id)}
  join_in_segments:
    from: bursts
    steps:
      - join: {with: rare_bursts, on: {user: user}, within: 1h, as: r}
      - aggregate: {rows: count(), total: sum(id), matched: sum(r.id)}
