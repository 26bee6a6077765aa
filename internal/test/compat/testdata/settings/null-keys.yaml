# These operators forget their keys, so an upgrade could not rule out null keys, and would fill their results again.
- in: ["*/orders.yaml", "*/large.yaml", "*/operators.yaml"]
  until: 2442aadc
  from: ", within: "
  to: ", nulls: equal, within: "
- in: ["*/updating.yaml"]
  until: 2442aadc
  from: "dedup: {by: [item], ttl: 3h}"
  to: "dedup: {by: [item], ttl: 3h, nulls: equal}"
- in: ["*/waiting.sql"]
  until: 2442aadc
  from: "dedup.by = 'user',"
  to: "dedup.by = 'user', dedup.nulls = 'equal',"
