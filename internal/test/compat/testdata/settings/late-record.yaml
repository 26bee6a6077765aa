# A stated lateness keeps rejecting late records, and lets the watermark rise while a file is read.
- in: ["*/large.yaml", "*/letters.yaml", "*/operators.yaml", "*/updating.yaml"]
  until: 2442aadc
  from: "{field: at, idle: 36500d}"
  to: "{field: at, lateness: 0s, idle: 36500d}"
- in: ["*/relational.sql"]
  until: 2442aadc
  from: "event_time = 'at', idle = '36500d'"
  to: "event_time = 'at', lateness = '0s', idle = '36500d'"
