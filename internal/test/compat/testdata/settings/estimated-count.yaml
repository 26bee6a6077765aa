# The estimate has a name that says so.
- in: ["*/operators.yaml"]
  until: 2442aadc
  from: " distinct("
  to: " approx_count_distinct("
