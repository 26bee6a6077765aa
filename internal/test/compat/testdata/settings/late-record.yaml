# A stated lateness keeps rejecting late records, and lets the watermark rise while a file is read.
- in: ["*/large.yaml", "*/letters.yaml", "*/operators.yaml", "*/updating.yaml"]
  from: "{field: at, idle: 36500d}"
  to: "{field: at, lateness: 0s, idle: 36500d}"
- in: ["*/relational.sql"]
  from: "event_time = 'at', idle = '36500d'"
  to: "event_time = 'at', lateness = '0s', idle = '36500d'"
