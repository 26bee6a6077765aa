# A stated future keeps rejecting the rows that are ahead of the clock.
- in: ["*/letters.yaml", "*/operators.yaml"]
  until: 2442aadc
  from: "lateness: 2m, idle: 36500d"
  to: "lateness: 2m, idle: 36500d, future: 1h"
