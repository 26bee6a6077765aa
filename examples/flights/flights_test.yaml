# tridentd test flights.yaml
tests:
  - name: cancelled flights have no delay, but count for their day
    tables:
      airlines:
        - {carrier: UA, name: United}
    batches:
      - records:
          flights:
            - {carrier: UA, origin: EWR, dest: IAH, dep_time: 517, dep_delay: 20, distance: 1400, time_hour: "2013-01-01T10:00:00Z"}
            - {carrier: UA, origin: EWR, dest: IAH, dep_time: 533, dep_delay: -5, distance: 1401, time_hour: "2013-01-01T11:00:00Z"}
            - {carrier: XX, origin: EWR, dest: MIA, dep_time: null, dep_delay: null, distance: 1089, time_hour: "2013-01-02T10:00:00Z"}
        expect:
          states:
            by_carrier:
              - {carrier: UA, flights: 2, late: 1, distance: 2801, worst: 20, mean_delay: 7.5}
            daily:
              - {window_start: "2013-01-01T00:00:00Z", origin: EWR, flights: 2, cancelled: 0}
              - {window_start: "2013-01-02T00:00:00Z", origin: EWR, flights: 1, cancelled: 1}
            routes:
              - {airline: null, dest: MIA, flights: 1}          # no such airline
              - {airline: United, dest: IAH, flights: 2}

  - name: a flight that comes a day late is rejected
    batches:
      - records:
          flights:
            - {carrier: UA, origin: EWR, dep_time: 1, dep_delay: 1, distance: 1, time_hour: "2013-01-03T10:00:00Z"}
      - watermark: "2013-01-04T00:00:00Z"       # flights of the 3rd have been seen to the end
        records:
          flights:
            - {carrier: UA, origin: EWR, dep_time: 1, dep_delay: 3, distance: 1, time_hour: "2013-01-03T23:59:59Z"}
            - {carrier: UA, origin: EWR, dep_time: 1, dep_delay: 5, distance: 1, time_hour: "2013-01-04T00:00:00Z"}
        expect:
          states:
            by_carrier: [{carrier: UA, flights: 3}]            # has no windows
            daily:
              - {window_start: "2013-01-03T00:00:00Z", origin: EWR, flights: 1}
              - {window_start: "2013-01-04T00:00:00Z", origin: EWR, flights: 1}
          rejected:
            - {kind: late, source: flights, step: window, cause: the window that began at 2013-01-03T00:00:00Z had closed}
