# Alerting rules for tridentd. Each rule combines the replicas of a pipeline, so a standby raises no alert.
groups:
  - name: tridentd
    rules:
      - alert: TridentdDown
        expr: |
          count by (namespace, job, pipeline) (last_over_time(tridentd_ready[1d]))
            unless count by (namespace, job, pipeline) (tridentd_ready)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No process of pipeline {{ $labels.pipeline }} reports metrics."
          runbook: runbook.md#tridentddown

      - alert: TridentdFailing
        expr: max by (namespace, job, pipeline) (tridentd_failing) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} has failed and has committed nothing since."
          runbook: runbook.md#tridentdfailing

      - alert: TridentdNotReady
        expr: |
          max by (namespace, job, pipeline) (tridentd_ready) == 0
            unless max by (namespace, job, pipeline) (tridentd_failing) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No process of pipeline {{ $labels.pipeline }} is ready."
          runbook: runbook.md#tridentdnotready

      - alert: TridentdSlotsNotReady
        expr: min by (namespace, job, pipeline) (sum without (phase) (tridentd_cluster_slots{phase!="ready"})) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} is waiting for {{ $value }} slots."
          runbook: runbook.md#tridentdslotsnotready

      - alert: TridentdNoMaster
        expr: |
          max by (namespace, job, pipeline) (tridentd_leading) == 0
            and max by (namespace, job, pipeline) (tridentd_cluster_workers) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No worker of pipeline {{ $labels.pipeline }} is the master."
          runbook: runbook.md#tridentdnomaster

      - alert: TridentdStalled
        expr: |
          sum by (namespace, job, pipeline) (tridentd_lag_records) > 0
            and sum by (namespace, job, pipeline) (increase(tridentd_batches_total[5m])) == 0
            and max by (namespace, job, pipeline) (tridentd_ready) == 1
            unless max by (namespace, job, pipeline) (tridentd_paused) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} has a lag of {{ $value | humanize }} and commits nothing."
          runbook: runbook.md#tridentdstalled

      - alert: TridentdRestarting
        expr: changes(max by (namespace, job, pipeline) (tridentd_epoch)[30m:1m]) >= 4
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} has restarted or failed over repeatedly in 30 minutes."
          runbook: runbook.md#tridentdrestarting

      - alert: TridentdPaused
        expr: max by (namespace, job, pipeline) (tridentd_paused) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} has been paused for an hour."
          runbook: runbook.md#tridentdpaused

      - alert: TridentdLagGrowing
        expr: |
          max by (namespace, job, pipeline, source) (tridentd_lag_growing) == 1
            unless on (namespace, job, pipeline) tridentd_paused == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} is falling behind on source {{ $labels.source }}."
          runbook: runbook.md#tridentdlaggrowing

      - alert: TridentdWatermarkStuck
        expr: |
          (
            changes(max by (namespace, job, pipeline, source) (tridentd_watermark_timestamp_seconds)[15m:1m]) == 0
              or min by (namespace, job, pipeline, source) (tridentd_watermark_missing) == 1
          )
            and sum by (namespace, job, pipeline, source) (increase(tridentd_records_total[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} reads source {{ $labels.source }}, but its watermark does not advance."
          runbook: runbook.md#tridentdwatermarkstuck

      - alert: TridentdWatermarkHeldBack
        expr: max by (namespace, job, pipeline, source) (tridentd_watermark_held_back_seconds) > 3600
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "One partition of source {{ $labels.source }} holds pipeline {{ $labels.pipeline }} back by {{ $value | humanizeDuration }}."
          runbook: runbook.md#tridentdwatermarkheldback

      - alert: TridentdFieldVanished
        expr: max by (namespace, job, pipeline, source, field) (tridentd_field_vanished) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Source {{ $labels.source }} of pipeline {{ $labels.pipeline }} no longer has the field {{ $labels.field }}."
          runbook: runbook.md#tridentdfieldvanished

      - alert: TridentdSinkHeld
        expr: max by (namespace, job, pipeline, sink) (tridentd_sink_held) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Sink {{ $labels.sink }} of pipeline {{ $labels.pipeline }} is held, and gets no rows."
          runbook: runbook.md#tridentdsinkheld

      - alert: TridentdViewFailed
        expr: max by (namespace, job, pipeline, view) (tridentd_view_failing_rows) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "View {{ $labels.view }} of pipeline {{ $labels.pipeline }} cannot be read, because it fails on a row."
          runbook: runbook.md#tridentdviewfailed

      - alert: TridentdViewUnavailable
        expr: |
          max by (namespace, job, pipeline, view) (tridentd_view_status{status="failed"})
            unless max by (namespace, job, pipeline, view) (tridentd_view_failing_rows)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "View {{ $labels.view }} of pipeline {{ $labels.pipeline }} cannot be read; tridentd.views has the cause."
          runbook: runbook.md#tridentdviewunavailable

      - alert: TridentdViewSuspended
        expr: max by (namespace, job, pipeline, view) (tridentd_view_suspended) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "View {{ $labels.view }} of pipeline {{ $labels.pipeline }} cannot be read, because it has run away."
          runbook: runbook.md#tridentdviewsuspended

      - alert: TridentdSlotRetainsLog
        expr: max by (namespace, job, pipeline, database) (tridentd_database_retained_bytes) > 5 * 1024^3
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The server of {{ $labels.database }} keeps {{ $value | humanize1024 }}B of log for pipeline {{ $labels.pipeline }}."
          runbook: runbook.md#tridentdslotretainslog

      - alert: TridentdTableSuspended
        expr: max by (namespace, job, pipeline, table) (tridentd_database_table_suspended) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Table {{ $labels.table }} of pipeline {{ $labels.pipeline }} is suspended, so its views are stale or fail."
          runbook: runbook.md#tridentdtablesuspended

      - alert: TridentdRowsRejected
        expr: sum by (namespace, job, pipeline, reason) (increase(tridentd_rows_rejected_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} has rejected {{ $labels.reason }} rows in the last 15 minutes."
          runbook: runbook.md#tridentdrowsrejected

      - alert: TridentdMirrorFailing
        expr: max by (namespace, job, pipeline, mirror) (tridentd_mirror_failing) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} cannot write its offsets to {{ $labels.mirror }}."
          runbook: runbook.md#tridentdmirrorfailing

      - alert: TridentdSavepointFailing
        expr: max by (namespace, job, pipeline) (tridentd_savepoint_failing) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Pipeline {{ $labels.pipeline }} cannot create its scheduled savepoint."
          runbook: runbook.md#tridentdsavepointfailing

      - alert: TridentdSavepointOld
        expr: min by (namespace, job, pipeline) (tridentd_savepoint_age_seconds) > 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last savepoint of pipeline {{ $labels.pipeline }} is {{ $value | humanizeDuration }} old."
          runbook: runbook.md#tridentdsavepointold

      - alert: TridentdLedgerHeld
        expr: max by (namespace, job, pipeline) (tridentd_ledger_held) == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "A savepoint keeps the ledger of pipeline {{ $labels.pipeline }} above its retention limit."
          runbook: runbook.md#tridentdledgerheld
