"""Writes the Parquet files beside it with pyarrow, so that another implementation than ours has made them."""

import datetime
import decimal
import os

import pyarrow as pa
import pyarrow.parquet as pq

TABLE = pa.table(
    {
        "Order ID": ["a-1", "a-2", "007"],
        "n": [1, None, -(2**63)],
        "ratio": pa.array([0.1, 2, float("nan")], pa.float32()),
        "price": pa.array(
            [decimal.Decimal("12345678901234567890.05"), decimal.Decimal("-0.50"), None], pa.decimal128(22, 2)
        ),
        "placed": pa.array(
            [
                datetime.datetime(2020, 3, 5, 8, 15),
                datetime.datetime(1969, 12, 31, 23, 59, 59, 250000),
                datetime.datetime(2020, 3, 6),
            ],
            pa.timestamp("us", "UTC"),
        ),
        "day": [datetime.date(2020, 3, 5), None, None],
        "paid": [True, False, None],
        "raw": [b"\xff\x00", None, b"a"],
        "tags": [["x", None], [], None],
        "counts": pa.array([[(1, [2, 3])], [], None], pa.map_(pa.int32(), pa.list_(pa.int32()))),
        "to": [{"city": "Köln"}, None, {"city": None}],
    }
)
WAYS = {
    "dictionary": {"compression": "snappy", "row_group_size": 2},
    "deltas": {
        "compression": "lz4",
        "data_page_version": "2.0",
        "use_dictionary": False,
        "use_deprecated_int96_timestamps": True,
        "column_encoding": {
            "Order ID": "DELTA_BYTE_ARRAY",
            "n": "DELTA_BINARY_PACKED",
            "raw": "DELTA_LENGTH_BYTE_ARRAY",
            "ratio": "BYTE_STREAM_SPLIT",
        },
    },
    "brotli": {"compression": "brotli"},
}
for name, options in WAYS.items():
    pq.write_table(
        TABLE,
        f"{os.path.dirname(os.path.abspath(__file__))}/{name}.parquet",
        store_schema=False,
        write_statistics=False,
        **options,
    )

# Only the stored Arrow schema says that these integers are durations.
LENGTH = [datetime.timedelta(seconds=90)]
pq.write_table(
    pa.table({"to": [{"a": 1, "b": 2}], "took": LENGTH, "waited": pa.array(LENGTH, pa.duration("ms"))}),
    os.path.join(os.path.dirname(os.path.abspath(__file__)), "durations.parquet"),
)
