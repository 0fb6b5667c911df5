"""A limit that SQLite enforces answers with its number."""
from support.harness import Server
from support.statements import refusal


def test_query_limits_give_their_number():
    def listed(item, count, between=", "):
        return between.join([item] * count)

    with Server() as server:
        for statement, want in ((f"SELECT {listed('?', 101)}", "100 parameters"),
                                (listed("SELECT 1", 21, " UNION "), "20 queries"),
                                (f"SELECT 'a' LIKE '{'a' * 101}'", "100 bytes"),
                                (f"SELECT {listed('1', 501)}", "500 columns"),
                                (f"SELECT 1 AS n ORDER BY {listed('n', 501)}", "500 terms"),
                                (f"SELECT coalesce({listed('1', 33)})", "32 arguments")):
            assert "the limit is " + want in refusal(server, statement, 400), want
        assert server.sql("SELECT 7 IN (SELECT value FROM json_each(?))", params=[str(list(range(200)))])[0][0]
        assert server.sql(listed(f"SELECT * FROM ({listed('SELECT 1', 20, ' UNION ')})", 2, " UNION ")) == [[1]]
