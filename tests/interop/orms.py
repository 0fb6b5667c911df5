#!/usr/bin/env python3
"""Django, Prisma, SQLAlchemy, TypeORM and GORM create, read, change and delete rows of a table on the PostgreSQL port.

usage: orms.py path/to/weir [name-part ...]

It needs from PyPI django, alembic and psycopg[binary], and from npm typeorm, pg, prisma@6, @prisma/client@6 and
@prisma/adapter-pg@6, in NODE_PATH. GORM needs Go. What is missing is skipped.
"""
import contextlib
import datetime
import decimal
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "system"))
from connectors import module  # noqa: E402
from support import harness  # noqa: E402
from support.databases import Postgres  # noqa: E402
from support.postgres import PostgresServer  # noqa: E402
from support.scripts import run_all  # noqa: E402

AT = datetime.datetime(2026, 3, 29, 0, 30, 0, 123000, datetime.timezone.utc)

PRISMA_SCHEMA = """
generator client {
  provider   = "prisma-client-js"
  engineType = "client"
  output     = "./client"
}
datasource db {
  provider = "postgresql"
  url      = "ADDRESS"
}
model items {
  id    BigInt    @id
  name  String?
  n     BigInt    @default(0)
  price Decimal?  @db.Decimal(8, 2)
  at    DateTime? @db.Timestamptz
  meta  Json?
}
"""

TYPEORM = """
const { DataSource, EntitySchema } = require("typeorm");
const Account = new EntitySchema({ name: "account", columns: {
  id: { type: "integer", primary: true }, name: { type: "text", nullable: true }, credits: { type: "integer" },
  level: { type: "smallint", default: 1 }, token: { type: "uuid", nullable: true } } });
(async () => {
  const db = await new DataSource({ type: "postgres", extra: { connectionString: process.argv[1] },
                                    entities: [Account], synchronize: true }).initialize();
  const rows = db.getRepository(Account);
  const show = async (step) =>
    console.log(JSON.stringify([await step.catch((error) => error.code), await rows.find({ order: { id: "ASC" } })]));
  await show(rows.save([{ id: 1, name: "ann", credits: 10, token: "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11" },
                        { id: 2, credits: 20, level: 3 }, { id: 3, credits: 30 }]));
  const row = await rows.findOneBy({ id: 1 });
  row.credits += 5;
  await show(rows.save(row));
  await show(rows.save({ id: 1, level: 2 }));
  await show(rows.insert({ id: 1, credits: 0 }));
  await show(rows.update(2, { level: 40000 }));
  await show(rows.increment({ id: 2 }, "credits", 7));
  await show(rows.upsert([{ id: 2, credits: 1 }, { id: 4, credits: 4 }], ["id"]));
  await show(db.transaction((tx) => tx.findOne(Account, { where: { id: 3 }, lock: { mode: "pessimistic_write" } })
    .then((found) => tx.remove(Account, found))));
  await show(rows.delete(2));
  await db.destroy();
})();
"""

PRISMA = """
const assert = require("node:assert/strict"), { PrismaPg } = require("@prisma/adapter-pg");
const { PrismaClient } = require("./client");
(async () => {
  const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.argv[1] }) }), items = db.items;
  const at = new Date("2026-03-29T00:30:00.123Z"), one = { id: 1 };
  const made = await items.create({ data: { id: 1, name: "mug", price: "9.50", at, meta: { a: [1] } } });
  assert.deepEqual(await items.findUnique({ where: one }), made);
  assert.equal((await items.createMany({ data: [2, 3, 4].map((id) => ({ id, name: "cup" })) })).count, 3);
  assert.equal((await items.createMany({ data: [{ id: 4 }, { id: 5 }], skipDuplicates: true })).count, 1);
  assert.deepEqual(await items.update({ where: one, data: { name: null } }), { ...made, name: null });
  await Promise.all([1, 2, 3, 4].map(() => items.update({ where: one, data: { n: { increment: 1 } } })));
  assert.equal((await items.updateMany({ where: { name: "cup" }, data: { n: 7, meta: { b: true } } })).count, 3);
  for (const n of [0n, 2n])
    assert.equal((await items.upsert({ where: { id: 6 }, create: { id: 6 }, update: { n: { increment: 2 } } })).n, n);
  await db.$transaction([items.update({ where: one, data: { n: { decrement: 1 } } }),
                         items.update({ where: { id: 2 }, data: { n: { increment: 1 } } })]);
  assert.equal((await items.delete({ where: { id: 3 } })).name, "cup");
  for (const gone of [items.delete({ where: { id: 3 } }), items.update({ where: { id: 3 }, data: { n: 1 } })])
    await assert.rejects(gone, { code: "P2025" });
  assert.equal((await items.deleteMany({ where: { id: { in: [4, 5] } } })).count, 2);
  await db.$disconnect();
})();
"""


@contextlib.contextmanager
def items():
    with PostgresServer() as server:
        server.sql("CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, n INTEGER, price DECIMAL(8, 2), "
                   "at TIMESTAMP, meta JSON)")
        yield server, f"postgresql://ann@127.0.0.1:{server.postgres}/weir"


def test_django_changes_rows():
    django = module("django")
    from django.conf import settings
    from django.db import OperationalError, connection, models, transaction
    with items() as (server, _):
        settings.configure(USE_TZ=True, DATABASES={"default": {
            "ENGINE": "django.db.backends.postgresql", "NAME": "weir", "USER": "ann", "HOST": "127.0.0.1",
            "PORT": server.postgres}})
        django.setup()

        class Item(models.Model):
            id = models.BigIntegerField(primary_key=True)
            name = models.CharField(max_length=20, null=True)
            n = models.IntegerField(default=0)
            price = models.DecimalField(max_digits=8, decimal_places=2, null=True)
            at = models.DateTimeField(null=True)
            meta = models.JSONField(null=True)

            class Meta:
                app_label, db_table = "shop", "items"

        rows = Item.objects
        rows.create(id=1, name="mug", price=decimal.Decimal("9.50"), at=AT, meta={"a": [1]})
        Item(id=2, name="cup").save()
        rows.bulk_create([Item(id=i, name=f"it's {i}", price=i, at=AT, meta={"i": i}) for i in (3, 4, 5)])
        rows.bulk_create([Item(id=5), Item(id=6)], ignore_conflicts=True)
        rows.bulk_create([Item(id=5, n=5), Item(id=7, n=7)], update_conflicts=True, update_fields=["n"],
                         unique_fields=["id"])
        one = rows.get(id=1)
        one.name = None
        one.save()
        assert rows.values_list().get(id=1) == (1, None, 0, decimal.Decimal("9.50"), AT, {"a": [1]})
        assert rows.filter(name__startswith="it").update(n=models.F("n") + 1) == 3
        assert rows.bulk_update([Item(id=1, name="a", price=1), Item(id=2, name="b", price=2)], ["name", "price"]) == 2
        assert rows.get_or_create(id=8)[1]
        with contextlib.suppress(OperationalError), transaction.atomic():
            rows.filter(id=2).update(name="lost")
            server.sql("UPDATE items SET n = 22 WHERE id = 2")
        assert rows.get(id=3).delete()[0] == 1 and rows.filter(id__gt=5).delete()[0] == 3
        connection.close()
        assert server.sql("SELECT id, name, n FROM items ORDER BY id") == [
            [1, "a", 0], [2, "b", 22], [4, "it's 4", 1], [5, "it's 5", 6]]


def test_prisma_changes_rows():
    modules = os.environ.get("NODE_PATH", "")
    if not os.path.exists(f"{modules}/@prisma/client"):
        raise harness.Skip("@prisma/client is not installed")
    with items() as (server, url), tempfile.TemporaryDirectory() as folder:
        os.symlink(modules, folder + "/node_modules")
        pathlib.Path(folder, "schema.prisma").write_text(PRISMA_SCHEMA.replace("ADDRESS", url))
        # Prisma then neither downloads its native engines, nor looks for updates.
        env = os.environ | {"CHECKPOINT_DISABLE": "1", "PRISMA_SCHEMA_ENGINE_BINARY": "/bin/false",
                            "PRISMA_QUERY_ENGINE_LIBRARY": "/bin/false"}
        for command in [f"{modules}/.bin/prisma", "generate"], ["node", "-e", PRISMA, url]:
            done = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, timeout=300)
            assert done.returncode == 0, (done.stdout + done.stderr)[-3000:]
        assert server.sql("SELECT id, n, at, meta FROM items ORDER BY id") == [
            [1, 3, "2026-03-29T00:30:00.123Z", {"a": [1]}], [2, 8, None, {"b": True}], [6, 2, None, None]]


def test_sqlalchemy_changes_rows_and_alembic_its_version():
    alembic, sa, orm = module("alembic.migration"), module("sqlalchemy"), module("sqlalchemy.orm")
    with items() as (server, url):
        engine = sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"))

        class Item(orm.declarative_base()):
            __tablename__ = "items"
            id = sa.Column(sa.BigInteger, primary_key=True, autoincrement=False)
            n = sa.Column(sa.Integer)

        with orm.Session(engine) as session:
            session.add_all(Item(id=i, n=i) for i in (1, 2, 3))
            session.commit()
            first, second, third = session.scalars(sa.select(Item).order_by(Item.id))
            first.n, second.n = 10, 20
            session.delete(third)
            session.commit()
        assert server.sql("SELECT id, n FROM items ORDER BY id") == [[1, 10], [2, 20]]
        with engine.begin() as connection:
            context = alembic.MigrationContext.configure(connection)
            context._ensure_version_table()
            heads = module("alembic.runtime.migration").HeadMaintainer(context, ())
            heads._insert_version("a")
            heads._update_version("a", "b")
        assert server.sql("SELECT * FROM alembic_version") == [["b"]]
        engine.dispose()


def check_same_as_postgres(*command):
    """Runs the program against PostgreSQL and against a strict session. Returns what it has printed both times."""
    with Postgres() as postgres, PostgresServer() as server:
        want, got = (subprocess.run([*command, url], stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout
                     for url in (f"postgresql://postgres@/postgres?host={postgres.folder}",
                                 f"postgresql://ann@127.0.0.1:{server.postgres}/weir?options=-c%20weir.strict%3Don"))
        assert got == want, f"{got}\nbut PostgreSQL gives\n{want}"
        return got


def test_typeorm_changes_rows_as_in_postgres():
    if not os.path.exists(os.environ.get("NODE_PATH", "") + "/typeorm"):
        raise harness.Skip("typeorm is not installed")
    assert '"name":"ann","credits":15,"level":2' in check_same_as_postgres("node", "-e", TYPEORM)


def test_gorm_changes_rows_as_in_postgres():
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(pathlib.Path(__file__).parent / "gorm", folder, dirs_exist_ok=True)
        prepared = subprocess.run(["bash", "build.sh"], cwd=folder, capture_output=True, text=True)
        if prepared.returncode == 77:
            raise harness.Skip(prepared.stdout.strip())
        assert prepared.returncode == 0, prepared.stderr
        assert check_same_as_postgres(folder + "/client").endswith("[{1 ann 30 1}]\n")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.WEIR = os.path.abspath(sys.argv[1])
    sys.exit(run_all([item for item in globals().items() if item[0].startswith("test_")], sys.argv[2:]))
