"""Writes the files of this directory with pyarrow, DuckDB and fastavro. rows.txt has the values that were written."""

import json

import duckdb
import fastavro
import pyarrow as pa
import pyarrow.parquet as pq

ROWS = range(40)
COLUMNS = {
    "id": (pa.int64(), [i * i - 50 for i in ROWS]),
    "small": (pa.int32(), [None if i % 7 == 3 else 20 - i for i in ROWS]),
    "flag": (pa.bool_(), [None if i % 9 == 1 else i % 3 == 0 for i in ROWS]),
    "half": (pa.float16(), [None if i == 5 else i * 1.25 - 3.125 for i in ROWS]),
    "real": (pa.float64(), [i + 0.5 for i in ROWS]),
    # Text that shrinks to less than a third, which an earlier release misread with LZ4.
    "text": (pa.string(), ["ab" * 30 + str(i // 4) if i % 8 else "" for i in ROWS]),
    "none": (pa.string(), [None for i in ROWS]),
    "lists": (pa.list_(pa.list_(pa.int32())), [[None, [], [[i, None], [], None, [1]], [[i]]][i % 4] for i in ROWS]),
    "point": (pa.struct({"tags": pa.list_(pa.string()), "x": pa.int64()}),
              [{"tags": ["t"] * (i % 3), "x": i} if i % 5 else None for i in ROWS]),
}
TABLE = pa.table({name: pa.array(values, kind) for name, (kind, values) in COLUMNS.items()})
DELTAS = {"id": "DELTA_BINARY_PACKED", "small": "DELTA_BINARY_PACKED", "flag": "RLE", "text": "DELTA_BYTE_ARRAY",
          "half": "DELTA_BYTE_ARRAY", "point.tags.list.element": "DELTA_LENGTH_BYTE_ARRAY"}
SPLIT = dict.fromkeys(["id", "small", "half", "real"], "BYTE_STREAM_SPLIT")

for name, options in {
    "lz4": dict(compression="lz4", use_dictionary=False),
    "lz4-dictionary-v2": dict(compression="lz4", data_page_version="2.0"),
    "snappy-pages": dict(compression="snappy", row_group_size=25, max_rows_per_page=10, write_page_checksum=True),
    "brotli-deltas-v2": dict(compression="brotli", use_dictionary=False, column_encoding=DELTAS, data_page_version="2.0"),
    "gzip-split": dict(compression="gzip", use_dictionary=False, column_encoding=SPLIT),
    "zstd": dict(compression="zstd"),
    "uncompressed-deltas": dict(compression="none", use_dictionary=False, column_encoding=DELTAS),
}.items():
    pq.write_table(TABLE, name + ".parquet", store_schema=False, write_statistics=False, **options)

duckdb.sql("""copy (select (4000000000 + i * i)::uinteger as a from range(200) t(i))
              to 'unsigned.duckdb.pq' (format parquet, parquet_version v2)""")

with open("rows.txt", "w") as out:
    for i in ROWS:
        print(*(json.dumps(values[i], separators=(",", ":")) for _, values in COLUMNS.values()), file=out)

SCHEMA = {"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}, {"name": "s", "type": "string"}]}
for codec in "xz", "bzip2":
    with open(codec + ".avro", "wb") as out:
        records = ({"id": i, "s": "a\nb"} for i in range(201))
        fastavro.writer(out, SCHEMA, records, codec=codec, sync_interval=500, sync_marker=b"0123456789abcdef")
