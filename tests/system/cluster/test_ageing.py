"""A year in a few minutes: the pipeline of ageing.py goes through what time brings, in an order that a seed picks.

After each step, every answer is right or says why it is not. A step that loses something must have been told so by
its own statement. SEED picks another order and other events, and STEPS=expiry,restore runs only those steps.
"""
import contextlib
import os
import random

import pytest

from support.ageing import DAY, Pipeline
from support.archives import wait_for_state
from support.harness import wait_for
from support.migrations import Application
from support.targets import becomes


def new_prices(p):
    p.change_shop(f"UPDATE products SET cents = cents + {p.chance.randint(1, 9)} WHERE sku <> 'sku0'")


def expiry(p):
    """Sales leave their stream and hours their view, and all totals stay."""
    first = p.till.acknowledged
    becomes(lambda: p.sql(f"SELECT count(*) FROM sales WHERE id < {first}")["rows"], [[0]], "the old sales")
    wait_for(lambda: p.till.acknowledged > 90, "more than a day of sales")
    becomes(lambda: p.sql("SELECT count(*) < 28 FROM hourly")["rows"], [[1]], "the old hours")


def killed_leader(p):
    p.cluster.leader().kill()
    p.cluster.leader()
    new_prices(p)
    p.check()
    p.cluster.start()


def absent_follower(p):
    p.cluster.roles()[1].kill()
    new_prices(p)
    p.pay()
    p.till.goes_on()
    p.cluster.start()


def outage(p):
    with p.ill("behind", "shop"):
        p.postgres.crash()
    p.postgres.start()
    new_prices(p)


def pause(p):
    with p.ill("behind", "shop"):
        p.sql("PAUSE SOURCE shop")
        new_prices(p)
    p.sql("RESUME SOURCE shop")


def replaced_table(p):
    with p.ill("stopped", "products"):
        p.postgres.rows("CREATE TABLE reports.products (LIKE products INCLUDING ALL); "
                        "INSERT INTO reports.products SELECT * FROM products; DROP TABLE products")
    p.postgres.rows("ALTER TABLE reports.products SET SCHEMA public")
    new_prices(p)
    p.sql("RESUME SOURCE shop")


def migration(p):
    p.change_shop("ALTER TABLE products ADD COLUMN note text DEFAULT 'new'")
    p.change_shop("ALTER TABLE products RENAME COLUMN note TO remark")
    new_prices(p)
    becomes(lambda: p.sql("SELECT DISTINCT remark FROM products")["rows"], [["new"]], "the new column")


def generated_migrations(p):
    """Either side may be killed in the middle of a migration. MIGRATIONS says how many there are."""
    def kill_leader():
        p.cluster.leader().kill()
        p.cluster.start()

    def crash_postgres():
        p.postgres.crash()
        p.postgres.start()

    application = Application(p.postgres, lambda statement: p.sql(statement).get("rows"), p.chance)
    application.open()
    application.check()
    for number in range(int(os.environ.get("MIGRATIONS", 4))):
        application.migrate([kill_leader, application.wait_until_seen, crash_postgres, lambda: None][number % 4])
        application.check()
    application.close()


def growth(p):
    """One result of string_agg can have 4 MiB."""
    with p.ill("incomplete", "stories", ["stories", "longest"]):
        p.change_shop("UPDATE products SET story = repeat('x', 1500000) WHERE kind = 'kind0'")
    p.change_shop("UPDATE products SET story = 'shorter'")
    becomes(lambda: p.sql("SELECT DISTINCT story FROM products")["rows"], [["shorter"]], "the short stories")
    p.check()
    p.sql("ALTER MATERIALIZED VIEW stories REBUILD")


def deletion(p):
    """The answer says which view has lost the customer, and the others keep their totals."""
    customer = p.chance.randrange(8)
    with p.till.paused():
        reached = p.sql(f"DELETE FROM sales WHERE customer = {customer} CASCADE")["rows"]
        assert ["buyers", "view", 1] in [row[:3] for row in reached], reached
        p.model.erased[customer] = p.till.acknowledged


def dropped_column(p):
    """Only the view that reads the column is affected, until it reads the one that has taken its place."""
    with p.ill("incomplete", "colour", ["products", "colours"]):
        p.postgres.rows("ALTER TABLE products ADD COLUMN shade text DEFAULT 'dark'; ALTER TABLE products DROP colour")
    p.model.colour = "shade"
    p.model.read_products()
    becomes(lambda: p.sql("SELECT DISTINCT shade FROM products")["rows"], [["dark"]], "the new column")
    p.views["colours"] = "SELECT shade AS colour, count(*) AS n FROM products GROUP BY shade"
    p.deploy()
    p.sql("ALTER TABLE products DROP COLUMN IF EXISTS colour")


def replaced_column(p):
    """The prices get another type by way of a new column, and the view of their worth follows by itself."""
    p.change_shop("ALTER TABLE products ADD COLUMN cents_new bigint; UPDATE products SET cents_new = cents + 500")
    becomes(lambda: "cents_new" in [row[0] for row in p.sql("DESCRIBE products")["rows"]], True, "the new column")
    p.change_shop("ALTER TABLE products DROP cents; ALTER TABLE products RENAME cents_new TO cents")
    p.check()
    new_prices(p)


def filter_in_front(p):
    """The filter has only the sales that are left, so the totals would lose the others."""
    code, said = p.apply(more=["CREATE STREAM large AS SELECT * FROM sales WHERE {qty} > 0"],
                         buyers=p.views["buyers"].replace("FROM sales", "FROM large"))
    assert code == 6 and "FROM RETAINED" in said, said


def changed_columns(p):
    """A view with totals of all time gains a column, and has another renamed."""
    renamed = p.views["totals"].replace("AS n,", "AS orders,").replace(" FROM", ", max(id) AS newest FROM")
    code, said = p.apply(totals=renamed)
    assert code == 6 and "ALLOW PARTIAL" in said, said
    p.views["totals"] = renamed + " ALLOW PARTIAL"
    p.deploy()
    p.model.relations["totals"] = "SELECT sku, orders, sold FROM totals", p.model.totals
    p.till.goes_on()
    with p.till.paused():
        becomes(lambda: p.sql("SELECT max(newest) FROM totals")["rows"], [[p.till.acknowledged - 1]], "the new column")


def renamed_field(p):
    """Afterwards old and new senders both run."""
    p.qty = "pieces"
    p.deploy()
    with p.till.paused():
        p.till.spellings.append("pieces")


def new_schema(p):
    p.use_schema("double")


def mistakes(p):
    """Somebody drops the payments, and then the hours, whose sales have expired. Only the oldest days are lost."""
    p.sql("DROP STREAM payments CASCADE")
    count = len(p.model.payments)
    assert p.vault.undo(p.node(), "payments")[1]["payments"] == [count, None]
    with p.till.paused():
        becomes(lambda: p.sql("SELECT count(*) FROM sales")["rows"], [[0]], "the expiry of all sales")
        query, rows = p.model.relations["daily"]
        p.sql("DROP MATERIALIZED VIEW hourly CASCADE")
        listed = p.vault.undo(p.node(), "hourly", "--old-rows")[1]
        assert "because" not in listed["hourly"][1] and "KEEP has removed" in listed["daily"][1], listed
        saved = p.sql(query.replace("FROM daily", "FROM daily_before_undo"))["rows"]
        assert sorted(saved) == rows(p.model.sales)
    first = p.model.sales[-1].ts // DAY * DAY
    p.model.relations["daily"] = (f"{query} WHERE unixepoch(day) * 1000 >= {first}",
                                  lambda sales: [row for row in rows(sales) if row[0] >= first])
    p.sql("DROP TABLE daily_before_undo")


def restore(p):
    """All disks are lost, with receipts that a sink has written. New ones get their offsets, and each arrives once."""
    def add_receipts(*numbers):
        p.sql("INSERT INTO receipts VALUES " + ", ".join(f"({number})" for number in numbers))

    def check_receipts(*numbers):
        becomes(lambda: p.postgres.table("SELECT n FROM reports.receipts ORDER BY n"), [[n] for n in numbers],
                "the receipts")

    p.sql("CREATE STREAM receipts (n INTEGER)")
    p.sql("CREATE SINK receipts_out FROM receipts INTO pg('reports.receipts')")
    with p.till.paused():
        add_receipts(1, 2)
        p.vault.wait_for(p.cluster.leader())
        moment = p.vault.rows("end")[0]["index"]
        add_receipts(3, 4)
        check_receipts(1, 2, 3, 4)
        for node in p.cluster.nodes:
            node.wipe()
        p.vault.run("restore", "--data", p.cluster.nodes[0].dir, "--to", moment)
        p.cluster.start()
        wait_for_state(p.node(), "held")
        new_prices(p)
        assert p.node().cli("archive", "resume", "--yes").returncode == 0
    add_receipts(5, 6, 7)
    for sink in p.sql("SELECT name FROM sys.sinks")["rows"]:
        assert "that the copy lacks" in p.sql(f"RESUME SINK {sink[0]}")["warnings"][0]
    check_receipts(*range(1, 8))
    p.sql("DROP SINK receipts_out")
    p.sql("DROP STREAM receipts")
    p.sql("RESUME SOURCE shop FROM BEGINNING")


STEPS = [killed_leader, absent_follower, outage, pause, replaced_table, migration, growth, deletion, dropped_column,
         replaced_column, filter_in_front, changed_columns, renamed_field, new_schema, mistakes, restore,
         generated_migrations]


def ages(steps, seed):
    """The first step is always the expiry, because most faults of the others need it."""
    if named := os.environ.get("STEPS"):
        steps = [globals()[name] for name in named.split(",")]
    else:
        steps = [expiry, *random.Random(seed).sample(steps, len(steps))]
    with contextlib.ExitStack() as stack:
        pipeline = Pipeline(stack, seed)
        pipeline.open()
        pipeline.check()
        for number, step in enumerate(steps):
            try:
                step(pipeline)
                pipeline.pay()
                pipeline.check()
                pipeline.check_sinks()
            except AssertionError as error:
                done = ",".join(one.__name__ for one in steps[:number + 1])
                raise AssertionError(f"with SEED={seed} STEPS={done}") from error


@pytest.mark.costly
def test_ageing_each_step_once():
    ages(STEPS, int(os.environ.get("SEED", 1)))


@pytest.mark.slow
def test_ageing_in_other_orders():
    first = int(os.environ.get("SEED", 1)) + 1
    for seed in range(first, first + 3):
        ages(STEPS, seed)
