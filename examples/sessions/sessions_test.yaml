# tridentd test sessions.yaml
tests:
  - name: a view between two visits makes one of them
    batches:
      - records:
          views:
            - {at: "2025-12-01T10:00:00Z", user: ann, page: /}
            - {at: "2025-12-01T10:50:00Z", user: ann, page: /cart}
        expect:
          states:
            visits:
              - {window_start: "2025-12-01T10:00:00Z", window_end: "2025-12-01T10:30:00Z", user: ann, pages: 1, entry: /, exit: /}
              - {window_start: "2025-12-01T10:50:00Z", window_end: "2025-12-01T11:20:00Z", user: ann, pages: 1, entry: /cart, exit: /cart}
            daily: []
      - records:
          views:
            - {at: "2025-12-01T10:25:00Z", user: ann, page: /shop}
        expect:
          states:
            visits:
              - {window_start: "2025-12-01T10:00:00Z", window_end: "2025-12-01T11:20:00Z", user: ann, pages: 3, entry: /, exit: /shop}
      - watermark: "2025-12-01T12:00:00Z"
        records:
          views:
            - {at: "2025-12-01T11:00:00Z", user: bob, page: /}     # late: its visit would already have ended
        expect:
          states:
            daily: [{window_start: "2025-11-30T23:00:00Z", visits: 1, bounces: 0, pages: 3, longest: 3000}]
          rejected:
            - {kind: late}
