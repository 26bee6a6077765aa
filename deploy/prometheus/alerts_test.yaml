# promtool test rules alerts_test.yaml. Each expectation lists all alerts that fire at that time.
rule_files: [alerts.yaml]
evaluation_interval: 1m

tests:
  - name: a healthy leader with a standby, and a failover, raise nothing
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1x20 0x20}
      - {series: 'tridentd_ready{pipeline="p", instance="b"}', values: 0x21 1x19}
      - {series: 'tridentd_failing{pipeline="p", instance="a"}', values: 0x41}
      - {series: 'tridentd_epoch{pipeline="p", instance="a"}', values: 1x41}
      - {series: 'tridentd_epoch{pipeline="p", instance="b"}', values: 0x21 2x19}
      - {series: 'tridentd_lag_records{pipeline="p", instance="a"}', values: 50x20 stale}
      - {series: 'tridentd_lag_records{pipeline="p", instance="b"}', values: _x22 50x19}
      - {series: 'tridentd_batches_total{pipeline="p", instance="a"}', values: 0+9x20 180x20}
      - {series: 'tridentd_batches_total{pipeline="p", instance="b"}', values: 0x21 0+9x19}
      - {series: 'tridentd_rows_rejected_total{pipeline="p", instance="a", reason="bad"}', values: 7x41}
    promql_expr_test:
      - expr: &firing sum without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - {expr: *firing, eval_time: 23m, exp_samples: []}
      - {expr: *firing, eval_time: 40m, exp_samples: []}

  - name: an idle pipeline is not stalled
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1x30}
      - {series: 'tridentd_lag_records{pipeline="p", instance="a"}', values: 0x30}
      - {series: 'tridentd_batches_total{pipeline="p", instance="a"}', values: 5x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  - name: down when the last replica has gone
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1x5 stale}
      - {series: 'tridentd_ready{pipeline="p", instance="b"}', values: 0x5 1x14 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 27m
        exp_samples:
          - {labels: '{alertname="TridentdDown", pipeline="p"}', value: 1}

  - name: a failure alerts once, and only if it lasts
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1 0 0 1x6 0x20}
      - {series: 'tridentd_failing{pipeline="p", instance="a"}', values: 0 1 1 0x6 1x20}
      - {series: 'tridentd_lag_records{pipeline="p", instance="a"}', values: 9x30}
      - {series: 'tridentd_batches_total{pipeline="p", instance="a"}', values: 0+1x9 9x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TridentdFailing", pipeline="p"}', value: 1}

  - name: only standbys
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 0x15}
      - {series: 'tridentd_ready{pipeline="p", instance="b"}', values: 0x15}
      - {series: 'tridentd_failing{pipeline="p", instance="a"}', values: 0x15}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="TridentdNotReady", pipeline="p"}', value: 1}

  - name: a short rebalance, then a slot that stays in restore
    interval: 1m
    input_series:
      - {series: 'tridentd_cluster_slots{pipeline="p", instance="a", phase="restoring"}', values: 4x4 0x9 1x15}
      - {series: 'tridentd_cluster_slots{pipeline="p", instance="a", phase="ready"}', values: 8x4 12x9 11x15}
      - {series: 'tridentd_cluster_slots{pipeline="p", instance="cut off", phase="unassigned"}', values: 12x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 27m
        exp_samples:
          - {labels: '{alertname="TridentdSlotsNotReady", pipeline="p"}', value: 1}

  - name: workers without a master
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1x9 0x10}
      - {series: 'tridentd_cluster_workers{pipeline="p", instance="a"}', values: 2x9 1x10}
      - {series: 'tridentd_leading{pipeline="p", instance="a"}', values: 0x20}
      - {series: 'tridentd_leading{pipeline="p", instance="b"}', values: 1x9 0x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="TridentdNoMaster", pipeline="p"}', value: 1}

  - name: stalled
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1x30}
      - {series: 'tridentd_paused{pipeline="p", instance="a"}', values: 0x30}
      - {series: 'tridentd_lag_records{pipeline="p", instance="a"}', values: 9x30}
      - {series: 'tridentd_batches_total{pipeline="p", instance="a"}', values: 0+1x10 10x19}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="TridentdStalled", pipeline="p"}', value: 1}
    alert_rule_test:
      - alertname: TridentdStalled
        eval_time: 26m
        exp_alerts:
          - exp_labels: {pipeline: p, severity: critical}
            exp_annotations:
              summary: Pipeline p has a lag of 9 and commits nothing.
              runbook: runbook.md#tridentdstalled

  - name: a pause is neither a stall nor growing lag
    interval: 1m
    input_series:
      - {series: 'tridentd_ready{pipeline="p", instance="a"}', values: 1x70}
      - {series: 'tridentd_paused{pipeline="p", instance="a"}', values: 1x70}
      - {series: 'tridentd_lag_records{pipeline="p", instance="a"}', values: 9+9x70}
      - {series: 'tridentd_lag_growing{pipeline="p", instance="a", source="s"}', values: 1x70}
      - {series: 'tridentd_batches_total{pipeline="p", instance="a"}', values: 5x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 59m, exp_samples: []}
      - expr: *firing
        eval_time: 61m
        exp_samples:
          - {labels: '{alertname="TridentdPaused", pipeline="p"}', value: 1}

  - name: restarts
    interval: 1m
    input_series:
      - {series: 'tridentd_epoch{pipeline="p", instance="a"}', values: 1 1 2 2 3 3 4 4 5x40}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="TridentdRestarting", pipeline="p"}', value: 1}
      - {expr: *firing, eval_time: 45m, exp_samples: []}

  - name: growing lag
    interval: 1m
    input_series:
      - {series: 'tridentd_paused{pipeline="p", instance="a"}', values: 0x20}
      - {series: 'tridentd_lag_growing{pipeline="p", instance="a", source="s"}', values: 1x20}
      - {series: 'tridentd_lag_growing{pipeline="p", instance="a", source="t"}', values: 0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="TridentdLagGrowing", pipeline="p", source="s"}', value: 1}

  - name: a watermark is stuck only if records arrive
    interval: 1m
    input_series:
      - {series: 'tridentd_watermark_timestamp_seconds{pipeline="p", instance="a", source="stuck"}', values: 0+60x10 600x50}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="stuck"}', values: 0+9x61}
      - {series: 'tridentd_watermark_timestamp_seconds{pipeline="p", instance="a", source="idle"}', values: 0+60x10 600x50}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="idle"}', values: 0+9x10 90x50}
      - {series: 'tridentd_watermark_timestamp_seconds{pipeline="p", instance="a", source="backfill"}', values: 0+1x61}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="backfill"}', values: 0+9x61}
    promql_expr_test:
      - {expr: *firing, eval_time: 35m, exp_samples: []}
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="TridentdWatermarkStuck", pipeline="p", source="stuck"}', value: 1}

  - name: a watermark is stuck before there is one
    interval: 1m
    input_series:
      - {series: 'tridentd_watermark_missing{pipeline="p", instance="a", source="stuck"}', values: 1x30}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="stuck"}', values: 0+9x30}
      - {series: 'tridentd_watermark_missing{pipeline="p", instance="a", source="empty"}', values: 1x30}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="empty"}', values: 0x30}
      - {series: 'tridentd_watermark_missing{pipeline="p", instance="a", source="slow"}', values: 1x9 0x20}
      - {series: 'tridentd_watermark_timestamp_seconds{pipeline="p", instance="a", source="slow"}', values: _x10 0+60x20}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="slow"}', values: 0+9x30}
      - {series: 'tridentd_records_total{pipeline="p", instance="a", source="untimed"}', values: 0+9x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TridentdWatermarkStuck", pipeline="p", source="stuck"}', value: 1}

  - name: one partition stays hours behind the others
    interval: 1m
    input_series:
      - {series: 'tridentd_watermark_held_back_seconds{pipeline="p", instance="a", source="behind"}', values: 10800x40}
      - {series: 'tridentd_watermark_held_back_seconds{pipeline="p", instance="a", source="recovers"}', values: 10800x20 5x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="TridentdWatermarkHeldBack", pipeline="p", source="behind"}', value: 1}

  - name: a producer renames a field
    interval: 1m
    input_series:
      - {series: 'tridentd_field_vanished{pipeline="p", instance="a", source="orders", field="units"}', values: 1x10 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="TridentdFieldVanished", pipeline="p", source="orders", field="units"}', value: 1}
      - {expr: *firing, eval_time: 14m, exp_samples: []}

  - name: a sink stays held
    interval: 1m
    input_series:
      - {series: 'tridentd_sink_held{pipeline="p", instance="a", sink="due"}', values: 1x20 0x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="TridentdSinkHeld", pipeline="p", sink="due"}', value: 1}
      - {expr: *firing, eval_time: 24m, exp_samples: []}

  - name: a view fails and recovers
    interval: 1m
    input_series:
      - {series: 'tridentd_view_failing_rows{pipeline="p", instance="a", view="prices"}', values: _x5 2x5 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="TridentdViewFailed", pipeline="p", view="prices"}', value: 1}
      - {expr: *firing, eval_time: 13m, exp_samples: []}

  - name: a migration makes a view unsupported, while another fails on a row
    interval: 1m
    input_series:
      - {series: 'tridentd_view_status{pipeline="p", instance="a", view="sales", status="current"}', values: 1x4 stale _x5 1x5}
      - {series: 'tridentd_view_status{pipeline="p", instance="a", view="sales", status="failed"}', values: _x5 1x5 stale}
      - {series: 'tridentd_view_status{pipeline="p", instance="a", view="prices", status="failed"}', values: _x5 1x5 stale}
      - {series: 'tridentd_view_failing_rows{pipeline="p", instance="a", view="prices"}', values: _x5 2x5 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="TridentdViewFailed", pipeline="p", view="prices"}', value: 1}
          - {labels: '{alertname="TridentdViewUnavailable", pipeline="p", view="sales"}', value: 1}
      - {expr: *firing, eval_time: 13m, exp_samples: []}

  - name: a view is suspended and heals
    interval: 1m
    input_series:
      - {series: 'tridentd_view_suspended{pipeline="p", instance="a", view="pairs"}', values: _x5 1x5 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="TridentdViewSuspended", pipeline="p", view="pairs"}', value: 1}
      - {expr: *firing, eval_time: 13m, exp_samples: []}

  - name: a replication slot that retains much log
    interval: 1m
    input_series:
      - {series: 'tridentd_database_retained_bytes{pipeline="p", instance="a", database="postgres"}', values: 5e9x5 6e9x20 1e6x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 18m, exp_samples: []}
      - expr: *firing
        eval_time: 24m
        exp_samples:
          - {labels: '{alertname="TridentdSlotRetainsLog", pipeline="p", database="postgres"}', value: 1}
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  - name: a suspended table
    interval: 1m
    input_series:
      - {series: 'tridentd_database_table_suspended{pipeline="p", instance="a", database="postgres", table="orders"}', values: 1x15 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="TridentdTableSuspended", pipeline="p", table="orders"}', value: 1}
      - {expr: *firing, eval_time: 18m, exp_samples: []}

  - name: rejected rows
    interval: 1m
    input_series:
      - {series: 'tridentd_rows_rejected_total{pipeline="p", instance="a", reason="late"}', values: 0x5 3x30}
      - {series: 'tridentd_rows_rejected_total{pipeline="p", instance="a", reason="bad"}', values: 0x36}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="TridentdRowsRejected", pipeline="p", reason="late"}', value: 1}
      - {expr: *firing, eval_time: 25m, exp_samples: []}

  - name: a failing mirror
    interval: 1m
    input_series:
      - {series: 'tridentd_mirror_failing{pipeline="p", instance="a", mirror="m"}', values: 1x20}
      - {series: 'tridentd_mirror_failing{pipeline="p", instance="a", mirror="n"}', values: 0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="TridentdMirrorFailing", pipeline="p", mirror="m"}', value: 1}

  - name: savepoints
    interval: 1m
    input_series:
      - {series: 'tridentd_savepoint_failing{pipeline="p", instance="a"}', values: 1x80}
      - {series: 'tridentd_savepoint_age_seconds{pipeline="p", instance="a"}', values: 90000+60x80}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="TridentdSavepointFailing", pipeline="p"}', value: 1}
      - expr: *firing
        eval_time: 75m
        exp_samples:
          - {labels: '{alertname="TridentdSavepointFailing", pipeline="p"}', value: 1}
          - {labels: '{alertname="TridentdSavepointOld", pipeline="p"}', value: 1}

  - name: a held ledger
    interval: 1m
    input_series:
      - {series: 'tridentd_ledger_held{pipeline="p", instance="a"}', values: 1x370}
    promql_expr_test:
      - {expr: *firing, eval_time: 359m, exp_samples: []}
      - expr: *firing
        eval_time: 361m
        exp_samples:
          - {labels: '{alertname="TridentdLedgerHeld", pipeline="p"}', value: 1}
