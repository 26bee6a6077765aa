# Visits to a web site, with daily statistics. Views of one user less than half an hour apart are one visit.
pipeline: sessions

sources:
  views:
    file: {paths: [data/views.jsonl]}
    decode: json
    types: {at: timestamp, user: string, page: string}
    time: {field: at, lateness: 5m}

streams:
  visits:
    from: views
    steps:
      - window: {session: 30m}
      - group_by: [user]
      - aggregate:
          pages: count()
          entry: first(page)
          exit: last(page)

  # Reads each visit when it has ended. A visit belongs to the day on which it ends, in Berlin time.
  daily:
    from: visits
    steps:
      - set:
          seconds: (unix_ms(window_end) - unix_ms(window_start)) / 1000 - 1800
      - window: {tumbling: 1d, zone: Europe/Berlin}
      - aggregate:
          visits: count()
          bounces: count_if(pages == 1)
          pages: sum(pages)
          longest: max(seconds)
