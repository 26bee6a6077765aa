# Every operator and aggregate of the YAML front end. All limits in batch time are a century, so that the results
# do not depend on the date of the run.
pipeline: operators
batch: {max_records: 12}
ledger: {changes: keep, retention: {age: 0s}}
on_bad_record: skip

sources:
  events:
    file: {paths: [in/events-*.jsonl]}
    decode: json
    types: {id: string, user: string, kind: string, tags: string, code: string, amount: decimal, n: int, ratio: float, at: timestamp}
    time: {field: at, lateness: 2m, idle: 36500d, future: 1h}
  payments:
    file: {paths: [in/payments.jsonl]}
    decode: json
    types: {event: string, paid: int, at: timestamp}
    time: {field: at, lateness: 2m, idle: 36500d, future: 1h}
  users:
    file: {paths: [in/users.jsonl]}
    decode: json
    types: {id: string, country: string, closed: bool, at: timestamp}
    time: {field: at, lateness: 0s, idle: 36500d}
    load: first

states:
  kinds: {static: {file: {paths: [in/kinds.csv]}, decode: csv, types: {weight: int}, key: kind}}
  by_user: {latest: {from: users, key: id, fields: [country], remove: closed}}
  recent_users: {latest: {from: users, key: id, fields: [country], ttl: 30m}}
  users_by_clock: {latest: {from: users, key: id, fields: [country], ttl: 36500d, ttl_by: batch}}
  exact: {sqlite: {path: out.db}}
  sessions: {sqlite: {path: out.db}}

streams:
  exact:
    from: events
    steps:
      - group_by: [user]
      - aggregate:
          rows: count()
          large: count_if(n > 5)
          total: sum(n)
          amount: sum(amount)
          mean: avg(n)
          least: min(amount)
          latest: max(at)
  sketches:
    from: events
    steps:
      - group_by: [kind]
      - aggregate:
          users: approx_count_distinct(user)
          median: quantile(n, 0.5)
          greatest: top(n, 3)
          heaviest: top(user, 2, n)
          spread: variance(n)
          deviation: stddev(amount)
          mean: avg(amount)
  ordered:
    from: events
    steps:
      - group_by: [kind, note]
      - aggregate:
          opening: first(id)
          closing: last(id)
          every: collect(n)
          early: first_n(id, 2)
          late: last_n(id, 2)
          cheapest: min_by(id, amount)
          dearest: max_by(id, amount)
          ratios: sum(ratio)
          mean: avg(ratio)
          spread: variance(ratio)
          untyped: sum(extra)
  overall:
    from: events
    steps:
      - set: {number: int(code)}
      - aggregate: {rows: count(), total: sum(number)}
  tags:
    from: events
    steps:
      - flat_map:
          tag: split(tags, " ")
      - filter: tag != "c"
      - keep: [tag, n, user]
      - drop: [user]
      - group_by: [tag]
      - aggregate: {total: sum(n)}
  drawn:
    from: events
    steps:
      - set: {r: rand(), u: uuid(), t: now()}
      - group_by: [kind]
      - aggregate: {rows: count(), r: max(r), u: last(u), t: max(t)}
  expiring:
    from: events
    steps:
      - group_by: [user, kind]
      - aggregate: {rows: count()}
        ttl: 15m
  expiring_by_clock:
    from: events
    steps:
      - group_by: [user]
      - aggregate: {rows: count()}
        ttl: 36500d
        ttl_by: batch

  tumbling:
    from: events
    steps:
      - window: {tumbling: 10m, retention: 36500d}
      - group_by: [kind]
      - aggregate: {rows: count(), closing: last(id)}
  hourly:
    from: tumbling
    steps:
      - window: {tumbling: 1h, zone: Asia/Kolkata, retention: 36500d}
      - aggregate: {windows: count(), rows: sum(rows)}
  sliding:
    from: events
    steps:
      - window: {sliding: 20m, every: 10m, offset: 1m, late: too_late, retention: 36500d}
      - aggregate: {rows: count()}
        emit: updates
  sliding_updates:
    from: sliding
    steps:
      - aggregate: {updates: count(), largest: max(rows)}
  late_rows:
    from: too_late
    steps:
      - aggregate: {ids: collect(id)}
  sessions:
    from: events
    steps:
      - window: {session: 6m, retention: 1h}
      - group_by: [user]
      - aggregate: {rows: count(), opening: first(id)}
  ended_sessions:
    from: sessions
    steps:
      - group_by: [user]
      - aggregate: {sessions: count(), rows: sum(rows)}
  counted:
    from: events
    steps:
      - window: {count: 7, retention: 36500d}
      - group_by: [kind]
      - aggregate: {total: sum(n)}
  counted_sliding:
    from: events
    steps:
      - window: {count: 10, every: 5, retention: 36500d}
      - group_by: [kind]
      - aggregate: {ids: "last_n(id, 2)"}
  full_windows:
    from: counted
    steps:
      - aggregate: {totals: collect(total)}
  window_by_clock:
    from: events
    steps:
      - window: {tumbling: 73000d, by: batch}
      - aggregate: {rows: count()}
  session_by_clock:
    from: events
    steps:
      - window: {session: 36500d, by: batch}
      - aggregate: {rows: count()}

  lookups:
    from: events
    steps:
      - lookup: {state: kinds, key: kind, as: k, kind: inner}
      - lookup: {state: by_user, key: user, as: u}
      - lookup: {state: sketches, key: kind, as: s}
      - lookup: {state: tumbling, key: ['truncate(at, "10m")', kind], as: w}
      - set: {country: u.country}
      - group_by: [country]
      - aggregate: {weight: sum(k.weight), users: sum(s.users), in_window: sum(w.rows)}

  inner:
    from: events
    steps:
      - join: {with: payments, on: {id: event}, within: 10m, as: p}
      - group_by: [user]
      - aggregate: {rows: count(), paid: sum(p.paid)}
  left:
    from: events
    steps:
      - join: {with: payments, kind: left, on: {id: event}, within: 10m, as: p, late: late_events, late_with: late_payments}
      - aggregate: {rows: count(), paid: sum(p.paid)}
  right:
    from: events
    steps:
      - join: {with: payments, kind: right, on: {id: event}, within: 10m, as: p}
      - aggregate: {rows: count(), total: sum(n)}
  full:
    from: events
    steps:
      - join: {with: payments, kind: full, on: {id: event}, within: 10m, as: p}
      - aggregate: {rows: count(), total: sum(n), paid: sum(p.paid)}
  anti:
    from: events
    steps:
      - join: {with: payments, kind: anti, on: {id: event}, within: 10m}
      - aggregate: {ids: collect(id)}
  late_for_join:
    from: [late_events, late_payments]
    steps:
      - aggregate: {rows: count()}

  views:
    from: events
    steps:
      - filter: kind == "view"
  batch_join:
    from: events
    steps:
      - filter: kind == "buy"
      - join: {with: views, kind: full, on: {user: user}, as: v}
      - aggregate: {pairs: count(), total: sum(n), viewed: sum(v.n)}
  per_batch:
    from: events
    steps:
      - group_by: [user]
      - batch_aggregate: {total: sum(n)}
      - set: {rest: 100 % (total % 5)}
      - aggregate: {groups: count(), rests: sum(rest)}
  distinct_pairs:
    from: events
    steps:
      - distinct: [user, kind]
      - aggregate: {pairs: count()}
  best_of_batch:
    from: events
    steps:
      - sort: [n desc, id]
      - limit: 2
      - aggregate: {ids: collect(id)}
  limited:
    from: events
    steps:
      - limit: {rows: 1, per: [kind]}
      - aggregate: {ids: collect(id)}
  repartitioned:
    from: events
    steps:
      - repartition: shuffle
      - repartition: {by: [user], into: 3}
      - set: {number: int(code)}
      - repartition: global
      - aggregate: {rows: count(), total: sum(number)}

sinks:
  closed: {from: tumbling, file: {dir: out/closed}}
  viewed: {from: views, fields: [id, user, amount], encode: csv, file: {dir: out/viewed}}
  totals: {from: tags, sqlite: {path: out.db, table: totals, columns: [tag, total], key: tag}}

queries:
  user:
    args: {id: string}
    steps:
      - lookup: {state: exact, key: id, as: e}
    answer: {rows: e.rows, amount: e.amount}
