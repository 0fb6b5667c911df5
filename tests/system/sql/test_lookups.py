"""Joins that look their tables up inside a scan, and those that start again as ordinary joins."""
from support.passed_keys import answer, load
from support.postgres import PostgresServer, driver

# {x} becomes NOT INDEXED, or nothing.
STAR = ("SELECT city, shops, count(*), sum(price), max(opened) FROM sales {x} JOIN shops ON shops.id = shop "
        "LEFT JOIN by_city USING (city_id) GROUP BY 1, 2 ORDER BY 1, 2")
QUERIES = [
    STAR,
    "SELECT v.shops, sum(n) FROM sales {x} LEFT JOIN shops s ON s.id = shop AND s.id < ?1 "
    "LEFT JOIN by_city v ON v.city_id = s.town WHERE s.name IS NULL OR n > 7 GROUP BY 1 ORDER BY 1",
    "SELECT opened, avg(price) FROM sales {x} JOIN shops ON shops.id = price WHERE opened > '2026-01-20' "
    "GROUP BY 1 ORDER BY 1",
    "SELECT count(*) FROM sales {x} JOIN early ON early.id = _value->>'shop'",
    "SELECT total, count(*) FROM sales {x} JOIN (SELECT shop, sum(price) AS total FROM sales GROUP BY 1) USING (shop) "
    "WHERE price * 60 > total GROUP BY 1 ORDER BY 1",
    # The value would be too large, but only for a row that has no partner.
    "SELECT sum(town) FROM sales {x} LEFT JOIN shops s ON s.id = shop + 1 "
    "AND length(repeat('x', CASE WHEN s.id = 0 THEN 2000000000 ELSE 1 END)) > 0",
    # The key repeats.
    "SELECT name, count(*) FROM sales {x} JOIN shops ON town = city_id GROUP BY 1 ORDER BY 1",
]


def test_lookups_of_tables_views_and_subqueries_keep_the_answers() -> None:
    with PostgresServer() as server:
        load(server)
        for text in QUERIES:
            columns, rows = answer(server, text.format(x=""))
            assert rows and rows[0] != [0], text
            assert (columns, rows) == answer(server, text.format(x="NOT INDEXED")), text
            assert "looks up the rows of" in str(answer(server, "EXPLAIN " + text.format(x=""))), text
        assert "looks up the rows of shops, by_city; groups them" in server.sql("EXPLAIN " + STAR.format(x=""))[0][0]
        assert "looks up" not in str(server.sql("EXPLAIN " + STAR.format(x="NOT INDEXED")))


def test_lookups_answer_on_the_postgres_port() -> None:
    with PostgresServer() as server:
        load(server)
        with driver().connect(host="127.0.0.1", port=server.postgres, user="weir", autocommit=True) as session:
            for text, count in ((STAR, 2), (QUERIES[-1], 1)):
                want = sorted((row[0], row[count]) for row in answer(server, text.format(x="NOT INDEXED"))[1])
                assert sorted((row[0], row[count]) for row in session.execute(text.format(x=""))) == want, text
            assert "looks up the rows of" in str(session.execute("EXPLAIN " + STAR.format(x="")).fetchall())
