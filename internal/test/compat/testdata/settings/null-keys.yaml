# These operators forget their keys, so an upgrade could not rule out null keys, and would fill their results again.
- in: ["*/orders.yaml", "*/large.yaml", "*/operators.yaml"]
  from: ", within: "
  to: ", nulls: equal, within: "
- in: ["*/updating.yaml"]
  from: "dedup: {by: [item], ttl: 3h}"
  to: "dedup: {by: [item], ttl: 3h, nulls: equal}"
- in: ["*/waiting.sql"]
  from: "dedup.by = 'user',"
  to: "dedup.by = 'user', dedup.nulls = 'equal',"
