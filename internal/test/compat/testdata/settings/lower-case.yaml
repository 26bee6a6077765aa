# Only A to Z have a case.
- in: ["*/q21.sql"]
  until: 2442aadc
  from: "CREATE TABLE bids"
  to: "SET lc_ctype = 'C'; CREATE TABLE bids"
