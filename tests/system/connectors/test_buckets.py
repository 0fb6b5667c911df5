"""Where a source of files begins, what it may forget, and how a bucket is addressed."""
import datetime
import tempfile
import urllib.parse

from support.applying import applies
from support.harness import Server
from support.networks import ForwardProxy, Metadata, Store
from support.sinks import connections, private_file
from support.targets import becomes, settings
from support.topic_mirrors import refusal, shows, warnings

STREAM = "CREATE STREAM s (n INTEGER)"


def add_file(store, n, days_ago):
    time = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=days_ago)
    with store.lock:
        store.files[str(n)], store.times[str(n)] = b'{"n":%d}\n' % n, time.strftime("%Y-%m-%dT%H:%M:%S.000Z")


def server_of(folder, store):
    lake = {"url": f"s3://weir@lake?endpoint={store.url}", "secret_file": store.secrets["weir"], "list_every": "100ms"}
    return Server(env=settings(folder, lake=lake, files="file://" + folder))


def has_only(server, store, numbers):
    shows(server, "SELECT n FROM s ORDER BY n", [[n] for n in numbers])
    listings = store.listings
    becomes(lambda: store.listings > listings + 1, True, "two more listings")
    assert server.sql("SELECT n FROM s ORDER BY n") == [[n] for n in numbers]


def test_buckets_a_source_starts_at_a_time_and_reads_no_file_twice():
    with tempfile.TemporaryDirectory() as folder, Store() as store, server_of(folder, store) as server:
        for n in 1, 2:
            add_file(store, n, days_ago=10 * n)
        server.sql(STREAM)
        server.sql("CREATE SOURCE drops FROM lake('*') INTO s FROM NOW")
        add_file(store, 0, days_ago=0)
        has_only(server, store, [0])
        server.sql(f"RESUME SOURCE drops FROM '{store.times['1']}'")
        has_only(server, store, [0, 1])
        server.sql("RESUME SOURCE drops FROM BEGINNING")
        has_only(server, store, [0, 1, 2])
        assert "FOLLOW has no FROM" in refusal(server, "CREATE SOURCE f FROM files('*') INTO s FOLLOW FROM NOW")


def test_buckets_remember_never_passes_a_file_that_is_unread():
    with tempfile.TemporaryDirectory() as folder, Store() as store, server_of(folder, store) as server:
        create = "CREATE SOURCE drops FROM lake('*') INTO s"
        for n in 10, 20, 30:
            add_file(store, n, days_ago=n)
        store.forbidden = ("20",)
        server.sql(STREAM)
        server.sql(create + " REMEMBER 1d")
        has_only(server, store, [10, 30])
        add_file(store, 40, days_ago=40)  # it could be one that the source has forgotten
        store.forbidden = ()
        has_only(server, store, [10, 20, 30])
        for clause in " REMEMBER 2d", "":
            applies(server, f"{STREAM}; {create}{clause};")
            assert server.sql("SELECT statement FROM sys.sources") == [[create + clause]]
            has_only(server, store, [10, 20, 30])
        assert "without FOLLOW" in refusal(server, "CREATE SOURCE f FROM files('*') INTO s FOLLOW REMEMBER 1d")


def test_buckets_an_earlier_start_warns_of_the_files_that_remember_leaves_out():
    with tempfile.TemporaryDirectory() as folder, Store() as store, server_of(folder, store) as server:
        for n in 10, 20:
            add_file(store, n, days_ago=n)
        server.sql(STREAM)
        server.sql(f"CREATE SOURCE drops FROM lake('*') INTO s FROM '{store.times['10']}' REMEMBER 1d")
        has_only(server, store, [10])
        add_file(store, 0, days_ago=0)  # the progress is stored with its event
        has_only(server, store, [0, 10])
        assert "still leaves out the files from before" in warnings(server, "RESUME SOURCE drops FROM BEGINNING")
        assert warnings(server, "RESUME SOURCE drops FROM NOW") == "[]"


class VirtualStore(Store):
    """Takes the bucket only from the name of the host."""
    bucket_path = "/"

    def answer(self, request):
        is_in_path = urllib.parse.urlsplit(request.path).path.startswith("/lake/")
        if is_in_path or request.headers["Host"] != f"lake.localhost:{self.port}":
            return 403, "<Code>SecondLevelDomainForbidden</Code>"
        return super().answer(request)


def test_buckets_can_be_part_of_the_host_name():
    with tempfile.TemporaryDirectory() as folder, VirtualStore() as store, Metadata(store) as cloud, \
            ForwardProxy(store.port) as proxy:
        url = f"s3://weir@lake?endpoint=http://localhost:{store.port}"
        private_file(folder + "/secret", store.secrets["weir"])
        keys = {"secret_file": folder + "/secret", "use_environment": True}
        tables = connections(path={"url": url, **keys}, lake={"url": url + "&addressing_style=virtual", **keys})
        with Server(env=cloud.variables(folder, HTTP_PROXY=proxy.login_url, **tables)) as server:
            add_file(store, 1, days_ago=0)
            server.sql(STREAM)
            server.sql("CREATE SOURCE drops FROM lake('*') INTO s")
            server.sql("CREATE SOURCE refused FROM path('*') INTO s")
            server.sql("CREATE SINK out FROM s INTO lake('out') EVERY 100ms")
            becomes(lambda: len(store.under("out/")), 1, "the sink's file")
            shows(server, "SELECT name FROM sys.sources WHERE error LIKE '%SecondLevelDomain%'", [["refused"]])
