"""Views that are built and repaired from column files. tests/unit/apply/column_reads_test.cc has the law."""
import glob
import json
from typing import Any

import pytest

from support.harness import Server, wait_for, wait_live

FROM_FILES = "weir_apply_records_from_column_files_total"
EVENTS = 3000
TOTALS = """SELECT country, count(*) AS n, sum(price) AS total, max(shop.size) AS size FROM orders {}
            WHERE status = 200 GROUP BY country"""


def order(n: int) -> str:
    event: dict[str, Any] = {"id": n, "country": ["de", "fr", "it"][n % 3], "status": [200, "200", 404, 200][n % 4]}
    if n % 5:
        event["price"] = n / 4 if n % 2 else n
    if n % 7:
        event["shop"] = {"size": n % 100}
    return json.dumps(event)


@pytest.mark.costly
def test_a_view_of_members_is_built_and_repaired_from_column_files() -> None:
    with Server() as server:
        assert server.post("orders", "\n".join(map(order, range(EVENTS))))[1]["accepted"] == EVENTS
        wait_for(lambda: glob.glob(f"{server.data}/d/shards/0/columns/*/p0/0-{EVENTS}-*.parquet"), "the column file")
        server.sql("CREATE MATERIALIZED VIEW totals AS " + TOTALS.format(""))
        wait_live(server, "totals")
        assert server.metric(FROM_FILES) == EVENTS
        assert sorted(server.sql("SELECT * FROM totals")) == sorted(server.sql(TOTALS.format("NOT INDEXED")))

        server.sql("DELETE FROM orders WHERE id BETWEEN 100 AND 199 REBUILD")
        assert server.metric(FROM_FILES) >= 2 * EVENTS
        assert server.sql("SELECT sum(n) FROM totals") == [[(EVENTS - 100) * 3 // 4]]
        assert sorted(server.sql("SELECT * FROM totals")) == sorted(server.sql(TOTALS.format("NOT INDEXED")))
