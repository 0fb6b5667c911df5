"""PostgreSQL's money and interval, whose text does not compare as their values do."""
from support.databases import LogicalPostgres
from support.harness import Server
from support.mirrors import EQUAL, Case, begin, side_by_side, table_is, table_of, verified
from support.targets import becomes, settings

TABLE = "CREATE TABLE a (id int PRIMARY KEY, price money, took interval);"
ROWS = "INSERT INTO a VALUES (1, 9, '9 hours'), (2, 1234.56, '1 day 02:00:00.25'), (3, -0.05, '-0.5 seconds');"
DAY_MS = 86_400_000


def types_of(t: Case) -> list[str]:
    return [row[1] for row in t.here("DESCRIBE @_a")[1:]]


def has_rows(t: Case, query: str, want: list[list[object]]) -> None:
    becomes(lambda: t.here(query), want, query)


def compared(t: Case) -> None:
    begin(t, TABLE + ROWS)
    table_is(t, "a", "running")
    assert types_of(t) == ["DECIMAL(19, 2)", "INTERVAL"]
    t.there("INSERT INTO @.a VALUES (4, '-92233720368547758.08', '10 days -1 hour'), (5, 10, '10.0005 seconds'),"
            "(6, NULL, NULL)")
    has_rows(t, "SELECT price::text, took FROM @_a ORDER BY id",
             [["9.00", 32_400_000], ["1234.56", 93_600_250], ["-0.05", -500],
              ["-92233720368547758.08", 10 * DAY_MS - 3_600_000], ["10.00", 10_001], [None, None]])
    for rest in ["price > '9' ORDER BY id", "took > '9 hours' ORDER BY id", "id < 6 ORDER BY price",
                 "id < 6 ORDER BY took"]:
        assert t.here(f"SELECT id FROM @_a WHERE {rest}") == t.postgres.table(f"SELECT id FROM {t.name}.a WHERE {rest}")
    assert t.here("SELECT max(price), sum(price), max(took), sum(took) FROM @_a WHERE id < 4") == [
        [1234.56, 1243.51, 93_600_250, 125_999_750]]
    assert verified(t) == EQUAL and table_of(t, "a", "refused") == [0]


def migrated(t: Case) -> None:
    begin(t, "CREATE TABLE a (id int PRIMARY KEY, took int); INSERT INTO a VALUES (1, 2)")
    table_is(t, "a", "running")
    t.there("ALTER TABLE @.a ALTER took TYPE interval USING took * interval '1 second', ADD price money DEFAULT 1000")
    becomes(lambda: types_of(t), ["INTERVAL", "DECIMAL(19, 2)"], "the types")
    has_rows(t, "SELECT took, price FROM @_a", [[2000, 1000]])
    table_is(t, "a", "running")
    assert verified(t) == EQUAL


def months(t: Case) -> None:
    begin(t, TABLE + "INSERT INTO a VALUES (1, 1, '1 year 1 month 1 day'), (2, 1, '0.0014 seconds')")
    has_rows(t, "SELECT took FROM @_a ORDER BY id", [[391 * DAY_MS], [1]])
    has_rows(t, "SELECT count(*) FROM sys.source_errors WHERE source = '@' AND error LIKE '%add it as TEXT'", [[2]])
    t.here("ALTER TABLE @_a DROP COLUMN took")
    t.here("ALTER TABLE @_a ADD COLUMN took TEXT")
    has_rows(t, "SELECT took FROM @_a ORDER BY id", [["P1Y1M1D"], ["PT0.0014S"]])


def test_mirror_types_compare_money_and_intervals_by_value() -> None:
    side_by_side(compared, migrated, months)


def test_mirror_types_of_an_older_source_stay_until_its_columns_are_replaced() -> None:
    with LogicalPostgres() as postgres:
        with Server(env=settings(None, pg=postgres.url) | {"WEIR_STORAGE_HOLD_FORMAT": "true"}) as server:
            t = Case(postgres, server, "older")
            begin(t, TABLE + ROWS)
            table_is(t, "a", "running")
            server.stop()
            del server.env["WEIR_STORAGE_HOLD_FORMAT"]
            server.start()
            t.there("UPDATE @.a SET price = 1000 WHERE id = 1")
            has_rows(t, "SELECT price, took FROM @_a WHERE id = 1", [["$1,000.00", "PT9H"]])
            assert types_of(t) == ["TEXT", "TEXT"] and verified(t) == EQUAL
            t.here("ALTER TABLE @_a DROP COLUMN price, DROP COLUMN took")
            t.here("ALTER TABLE @_a ADD COLUMN price DECIMAL(19, 2), ADD COLUMN took INTERVAL")
            has_rows(t, "SELECT price, took FROM @_a WHERE id = 1", [[1000, 32_400_000]])
