# The pipeline of main.go as a file. Only this program can run it, because yaml.go registers the connector "bolt".
pipeline: shelves

batch:
  max_records: 4

sources:
  movements:
    file: {paths: [../data/movements.jsonl]}
    decode: json
    types: {shelf: string, pieces: int}

states:
  stock:
    bolt: {path: "${STOCK_FILE:-../stock.bolt}"}

streams:
  stock:
    from: movements
    steps:
      - group_by: [shelf]
      - aggregate: {pieces: sum(pieces)}

sinks:
  entries:
    from: stock
    fields: [shelf, pieces]
    bolt: {path: "${STOCK_FILE:-../stock.bolt}"}
