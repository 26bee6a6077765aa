# Writes sensor readings to Parquet files, in a directory for each hour.
pipeline: readings

batch:
  max_records: 50

sources:
  readings:
    file: {paths: [data/readings.jsonl]}
    decode: json
    types: {at: timestamp, sensor: string, celsius: decimal, battery: int}

streams:
  known:
    from: readings
    steps:
      - filter: sensor != "shed"        # being repaired

sinks:
  hours:
    from: known
    fields: [sensor, at, celsius, battery]
    encode: parquet
    file:
      dir: ${READINGS_DIR:-out}
      by: {field: at, unit: hour}
      roll: {every: 1h}
      compression: zstd
      scale: 2
