# A pipeline whose plan has every kind of node.
pipeline: nodes
sources:
  events:
    file: {paths: [events.jsonl]}
    decode: json
    types: {at: timestamp, user: string, amount: decimal}
    time: {field: at}
states:
  airlines: {static: {file: {paths: [airlines.csv]}, decode: csv, key: carrier}}
  users: {latest: {from: events, key: lower(user), remove: amount == 0.5, history: 1h}}
streams:
  rows:
    from: events
    steps:
      - filter: 'any(tags, # == user) && amount in [1.5, 2]'
      - set: {weight: -amount * 2}
      - flat_map: {tag: tags}
      - lookup: {state: airlines, key: carrier, as: al}
      - peek: 1
      - lookup: {state: users, key: user, as: u, as_of: at}
  daily:
    from: rows
    steps: [{window: {sliding: 2d, every: 1d, zone: Europe/Paris, late: tardy}}, {aggregate: {p: 'quantile(weight, 0.5)'}}]
  visits:
    from: events
    steps: [{window: {session: 30m, late: ended}}, {group_by: [user]}, {aggregate: {n: count_if(paid)}}]
  lost:
    from: [tardy]
    steps:
      - join: {with: ended, on: {user: user}, as: e, between: [-1m, 1h]}
      - over: {per: [user], rows: 2, set: {before: lag(amount)}}
      - repartition: {by: [user]}
      - dedup: {by: [user], keep: last}
      - top_n: {rows: 2, by: [amount desc]}
      - to_events: new_values
      - sort: [amount]
      - limit: 1
      - to_events: {op: op}
sinks:
  out: {from: lost, file: {dir: out}, fields: [op, user, before]}
queries:
  user:
    args: {name: string}
    steps: [{lookup: {state: users, key: name, as: u}}]
    answer: {amount: u.amount}
