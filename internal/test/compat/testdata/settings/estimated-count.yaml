# The estimate has a name that says so.
- in: ["*/operators.yaml"]
  from: " distinct("
  to: " approx_count_distinct("
