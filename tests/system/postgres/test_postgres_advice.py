"""Messages on the PostgreSQL port quote the client's SQL, and never its translation."""
import pytest

from support.postgres import PostgresServer, connect, driver


def test_postgres_advice_quotes_the_clients_sql_and_can_be_pasted() -> None:
    with PostgresServer() as server, connect(server.postgres) as session:
        def refusal(statement: str) -> str:
            with pytest.raises(driver().Error) as raised:
                session.execute(statement)
            message = str(raised.value.diag.message_primary)
            assert "weir_" not in message and "t1" not in message and "t2" not in message, message
            return message

        session.execute("SET TIME ZONE 'America/New_York'")
        session.execute("CREATE STREAM s (id int, n bigint, k text, at timestamptz, EVENT TIME at)")
        session.execute("CREATE TABLE names (k text PRIMARY KEY, name text)")
        query = "SELECT id, at::date AS day FROM s"
        advice = refusal("CREATE MATERIALIZED VIEW days AS " + query).split("write: ")[1].split(". To run")[0]
        assert advice == "CREATE STREAM days AS " + query
        session.execute(advice)
        session.execute("INSERT INTO s VALUES (1, 4, 'a', '2026-03-02T02:00:00Z')")
        assert session.execute("SELECT day::text FROM days").fetchall() == [("2026-03-01",)]
        assert 'any_value(x."k")' in refusal("SELECT x.at::date, x.k FROM s x GROUP BY 1")
        assert "ORDER BY max(at)" in refusal("SELECT DISTINCT k FROM s ORDER BY at")
        assert session.execute("SELECT DISTINCT c.oid::regclass FROM pg_class c ORDER BY c.oid::regclass").fetchall()
        assert "no condition connects names" in refusal("SELECT name FROM s JOIN names ON s.id = s.n")
        assert refusal("CREATE STREAM drawn AS SELECT random() AS r FROM s").startswith("random() is not allowed")
        assert "approx_quantile(n / 2, 0.5)" in refusal(
            "CREATE MATERIALIZED VIEW middle AS SELECT k, percentile_cont(0.5) WITHIN GROUP (ORDER BY n / 2) "
            "FROM TUMBLE(s, 1h) GROUP BY k, window_start")
