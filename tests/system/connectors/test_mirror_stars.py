"""Readers with a * over a mirror whose columns change. None may keep the name of a staging column."""
from support.applying import applies, definitions
from support.harness import Server
from support.mirrors import ORDERS, agrees, begin, side_by_side
from support.mysql import MariaDb, in_turn
from support.postgres import PostgresServer, connect
from support.targets import becomes

READERS = ("CREATE VIEW @_plain AS SELECT * FROM @_a",
           "CREATE VIEW @_nested AS SELECT * FROM (SELECT x.* FROM @_a x)",
           "CREATE VIEW @_outer AS SELECT * FROM @_plain",
           "CREATE QUERY @_saved AS SELECT * FROM @_a",
           "CREATE MATERIALIZED VIEW @_rows AS SELECT * FROM @_a",
           "CREATE MATERIALIZED VIEW @_timed AS SELECT * FROM @_a REFRESH EVERY 1h")


def names_of(here, relation):
    return [row[0] for row in here("DESCRIBE " + relation)]


def stars_have(here, prefix, columns):
    for view in "a", "plain", "nested", "outer":
        becomes(lambda: sorted(names_of(here, f"{prefix}_{view}")), sorted(columns), f"the columns of {view}")
    texts = [text for text, in here(f"SELECT sql FROM sys.stored_sql WHERE name LIKE '{prefix}%'")]
    assert len(texts) >= 4 and all("*" in text and "_weir_" not in text for text in texts), texts
    for view in "rows", "timed":
        assert sorted(names_of(here, f"{prefix}_{view}")) == ["id", "total"]


def stars_of_postgres(t):
    begin(t, ORDERS.format("int"))
    agrees(t, "a")
    for reader in READERS:
        t.here(reader)
    t.here("CREATE SINK @_out FROM @_a INTO pg('@_out')")
    t.there("ALTER TABLE @.a ADD z int DEFAULT 7 + floor(random())")
    stars_have(t.here, "@", ["id", "total", "z"])
    t.there("ALTER TABLE @.a ALTER z DROP DEFAULT, ALTER z TYPE boolean USING z > 0,"
            "ADD y int DEFAULT 8 + floor(random())")
    stars_have(t.here, "@", ["id", "total", "z", "y"])
    assert t.here("SELECT id, y FROM @_outer WHERE z ORDER BY id") == [[1, 8], [2, 8]]
    written = "SELECT column_name FROM information_schema.columns WHERE table_name = '@_out' ORDER BY 1"
    becomes(lambda: "y" in t.there(written), True, "the sink's new column")
    assert not [name for name in t.there(written) if name.startswith("_weir_next")]


def test_stars_follow_the_staged_columns_of_postgres():
    side_by_side(stars_of_postgres)


def stars_of_mariadb(t):
    t.begin(ORDERS.format("int"))
    t.agrees("a")
    for reader in READERS:
        t.here(reader.replace("@", "$"))
    t.there("ALTER TABLE a ADD z int NOT NULL DEFAULT 7")
    stars_have(t.here, "$", ["id", "total", "z"])
    assert t.here("SELECT * FROM $_plain ORDER BY id") == [[1, 4, 7], [2, 6, 7]]


def dropped_below_a_star(t):
    t.begin("CREATE TABLE a (id int PRIMARY KEY, email text, total int); INSERT INTO a VALUES (1, 'x', 4)")
    t.agrees("a")
    view = "CREATE MATERIALIZED VIEW $_sum AS SELECT sum(total) AS total FROM $_plain"
    health = "SELECT * FROM sys.health WHERE name = '$_sum'"
    t.here("CREATE VIEW $_plain AS SELECT * FROM $_a")
    t.here(view)
    t.there("ALTER TABLE a DROP email")
    becomes(lambda: "even through a * in a plain view" in str(t.here(health)), True, "the advice")
    t.here("CREATE OR REPLACE VIEW $_plain REBUILD AS SELECT id, total FROM $_a")
    t.here("ALTER TABLE $_a DROP COLUMN email")
    becomes(lambda: "incomplete" in str(t.here(health)), False, "the view's health")
    assert t.here("SELECT total FROM $_sum") == [[4]]


def test_stars_follow_the_added_and_dropped_columns_of_mariadb():
    in_turn(MariaDb(), stars_of_mariadb, dropped_below_a_star)


def test_no_definition_keeps_a_staging_column_that_is_being_filled():
    """The table stands for a mirror during its copy, and the last rename for the source's switch."""
    with Server() as server:
        server.sql("CREATE TABLE a (id INTEGER PRIMARY KEY, total INTEGER, _weir_next_3 INTEGER)")
        server.sql("CREATE STREAM s (id INTEGER)")
        for statement in ("CREATE MATERIALIZED VIEW v AS SELECT * FROM a",
                          "CREATE MATERIALIZED VIEW v AS SELECT * FROM a REFRESH EVERY 1h",
                          "CREATE STREAM v AS SELECT a.* FROM s JOIN a ON a.id = s.id",
                          "CREATE TABLE v AS SELECT a.* FROM s JOIN a ON a.id = s.id PRIMARY KEY (id)",
                          "CREATE VIEW v AS SELECT _weir_next_3 FROM a",
                          "CREATE QUERY v AS SELECT _weir_next_3 FROM a"):
            status, _, answer = server.sql_answer(statement)
            assert status == 409 and b"_weir_next_3, a temporary column" in answer, (statement, answer)
        server.sql("CREATE MATERIALIZED VIEW named AS SELECT id, total FROM a")
        server.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM a")
        server.sql("CREATE VIEW early AS SELECT * FROM a")
        server.sql("ALTER TABLE a RENAME COLUMN total TO amount")
        server.sql("CREATE VIEW late AS SELECT * FROM a")
        server.sql("ALTER TABLE a RENAME COLUMN _weir_next_3 TO z")
        assert names_of(server.sql, "early") == ["id", "total"]
        assert names_of(server.sql, "late") == ["id", "amount", "z"]


def test_sql_that_was_bound_during_the_copy_reads_the_column_that_replaces_its_own():
    with Server() as server:
        server.sql("CREATE TABLE a (id INTEGER PRIMARY KEY, z INTEGER, _weir_next_2 TEXT, _weir_next_3 INTEGER)")
        server.sql("INSERT INTO a VALUES (1, 4, 'four', 8)")
        server.sql("CREATE VIEW starred AS SELECT * FROM a")
        server.sql("CREATE VIEW above AS SELECT * FROM starred")
        server.sql("CREATE VIEW named AS SELECT z FROM a")
        server.sql("ALTER TABLE a DROP COLUMN z, RENAME COLUMN _weir_next_2 TO z, RENAME COLUMN _weir_next_3 TO y")
        assert server.sql("SELECT * FROM starred") == server.sql("SELECT * FROM above") == [[1, "four", 8]]
        assert server.sql("SELECT * FROM named") == [["four"]]


def test_the_postgres_port_and_definitions_leave_out_a_staging_column():
    with PostgresServer() as server, connect(server.postgres) as session:
        server.sql("CREATE TABLE a (id INTEGER PRIMARY KEY, total INTEGER) FOLLOW MIGRATIONS ON")
        server.sql("INSERT INTO a VALUES (1, 4)")
        script = definitions(server)
        server.sql("ALTER TABLE a ADD COLUMN _weir_next_3 INTEGER FROM '$.z'")
        server.sql("INSERT OR REPLACE INTO a VALUES (1, 4, 7)")
        assert definitions(server) == script
        assert applies(server, script) == []
        assert server.sql("UPDATE a SET total = 5 RETURNING *") == [[1, 5]]
        assert session.execute("UPDATE a SET total = total + 1 RETURNING *").fetchall() == [(1, 6)]
        assert session.execute("SELECT * FROM a").fetchall() == [(1, 6)]
        session.execute("CREATE VIEW translated AS SELECT * FROM a")
        session.execute('CREATE VIEW changes AS SELECT * FROM "a (changes)"')
        session.execute("CREATE MATERIALIZED VIEW timed AS SELECT * FROM a WHERE id < 3 REFRESH EVERY 1h")
        server.sql("CREATE VIEW own AS SELECT * FROM a")
        server.sql("ALTER TABLE a RENAME COLUMN _weir_next_3 TO z")
        assert session.execute("SELECT * FROM a").fetchall() == [(1, 6, 7)]
        for view in "translated", "own":
            assert session.execute("SELECT * FROM " + view).fetchall() == [(1, 6)]
        assert len(session.execute("SELECT * FROM changes").fetchall()) == 4
        assert names_of(server.sql, "timed") == ["id", "total"]
        assert "_weir_next" not in definitions(server)
