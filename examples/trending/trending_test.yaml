# tridentd test trending.yaml
tests:
  - name: a post counts in both windows that it lies in, and is late once one of them has closed
    batches:
      - records:
          posts:
            - {at: "2025-12-01T10:04:00Z", tag: go}
            - {at: "2025-12-01T10:06:00Z", tag: go}
      - watermark: "2025-12-01T10:10:00Z"
        records:
          posts:
            - {at: "2025-12-01T10:07:00Z", tag: cats}     # the 10:00 window has closed, the 10:05 window has not
            - {at: "2025-12-01T10:04:59Z", tag: cats}     # both have closed
        expect:
          states:
            counts:
              - {window_start: "2025-12-01T09:55:00Z", window_end: "2025-12-01T10:05:00Z", tag: go, n: 1}
              - {window_start: "2025-12-01T10:00:00Z", window_end: "2025-12-01T10:10:00Z", tag: go, n: 2}
              - {window_start: "2025-12-01T10:05:00Z", window_end: "2025-12-01T10:15:00Z", tag: go, n: 1}
            best:
              - {window_start: "2025-12-01T10:00:00Z", until: "2025-12-01T10:05:00Z", top: [[go, 1]], posts: 1}
              - {window_start: "2025-12-01T10:05:00Z", until: "2025-12-01T10:10:00Z", top: [[go, 2]], posts: 2}
          rejected:
            - {kind: late, offset: 2}
            - {kind: late, offset: 3}
