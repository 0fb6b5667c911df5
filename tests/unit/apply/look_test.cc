#include "durable/look.h"

#include "bench.h"
#include "stream/state_store.h"
#include "support/bytes_below.h"

#include <filesystem>
#include <fstream>

namespace weir::apply {
namespace {

constexpr std::uint64_t small_map_bytes = 1 << 26;

// A shard with both databases, as a kill leaves it: with SQLite's log and shared files.
struct Killed {
    test::TempDir dir;
    std::string shard = dir.path() + "/d/shards/0";

    Killed() {
        Bench b;
        const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
        b.make(log::ObjectKind::view, "v", view_sql, stream);
        b.checkpoint();
        REQUIRE(b.add({b.batch(stream, 0, 0, 40, t0)}).has_value());
        b.settle();
        std::filesystem::create_directories(shard + "/state");
        for (const char* end : {"", "-wal", "-shm"})
            std::filesystem::copy(b.shard() + "/view.db" + end, shard + "/view.db" + end);
        const auto state = stream::open_lmdb(dir.path() + "/made", small_map_bytes).value();
        std::vector<stream::StateChange> changes;
        REQUIRE(b.state->scan("", [&](std::string_view key, std::string_view value) {
            changes.push_back({std::string(key), std::string(value)});
            return true;
        }));
        REQUIRE(state->commit(changes));
        for (const char* name : {"data.mdb", "lock.mdb"})
            std::filesystem::copy(dir.path() + "/made/" + name, shard + "/state/" + name);
    }
    Parts look() const {
        const auto disk = os::make_real_disk();
        Parts parts;
        parts.dir = shard;
        const Status looked = look_at_parts(*disk, small_map_bytes, parts);
        INFO((looked ? "" : looked.error().detail));
        REQUIRE(looked.has_value());
        return parts;
    }
};

TEST_CASE("look: a start learns where the parts stand, and no byte is another afterwards") {
    const Killed left;
    auto before = weir::test::bytes_below(left.dir.path());
    Parts parts = left.look();
    CHECK(parts.checkpoint == LogIndex(4));
    CHECK(parts.rows == LogIndex(5));
    CHECK(parts.engine == store::Database::engine_version());
    CHECK(parts.has_views);
    CHECK((weir::test::bytes_below(left.dir.path()) == before));

    // Without what processes share, as in a backup.
    std::filesystem::remove(left.shard + "/view.db-shm");
    std::filesystem::remove(left.shard + "/state/lock.mdb");
    before = weir::test::bytes_below(left.dir.path());
    CHECK(left.look().rows == LogIndex(5));
    CHECK((weir::test::bytes_below(left.dir.path()) == before));

    // SQLite's first change of a new file goes by a rollback journal, which only who writes can roll back.
    std::ofstream(left.shard + "/view.db-journal") << "left by a kill";
    CHECK(left.look().rows == LogIndex(0));
    std::filesystem::remove(left.shard + "/view.db-journal");

    // What a start was killed at the making of, and what is gone.
    for (const char* name : {"/view.db-wal", "/view.db", "/state/data.mdb"}) {
        std::filesystem::resize_file(left.shard + name, 0);
        before = weir::test::bytes_below(left.dir.path());
        parts = left.look();
        CHECK((weir::test::bytes_below(left.dir.path()) == before));
    }
    CHECK(parts.rows == LogIndex(0));
    CHECK(parts.checkpoint == LogIndex(0));
    CHECK_FALSE(parts.has_views);
    std::filesystem::remove_all(left.shard);
    CHECK(left.look().rows == LogIndex(0));
    CHECK_FALSE(std::filesystem::exists(left.shard));
}

TEST_CASE("look: copies are read like the originals, which stay as they are, and go with their object") {
    const Killed left;
    const auto disk = os::make_real_disk();
    const auto before = weir::test::bytes_below(left.dir.path());
    std::string folder;
    {
        auto copies = SideCopy::make(*disk, left.dir.path() + "/d").value();
        const auto state = stream::open_lmdb(copies.state("shards/0/state").value(), small_map_bytes).value();
        CHECK(state->get(applied_key).value().has_value());
        const std::string path = copies.database("shards/0/view.db").value();
        folder = std::filesystem::path(path).parent_path().parent_path().parent_path();
        const auto database = store::Database::open(path, {}).value();
        const auto rows = database->prepare("SELECT idx FROM _applied").value();
        REQUIRE(rows->step().value());
        CHECK(rows->column(0).integer == 5);
        CHECK(copies.named({Errc::corrupt, path + " is damaged"}).detail == left.shard + "/view.db is damaged");
        CHECK(copies.file("none").error().code == Errc::not_found);
    }
    CHECK((weir::test::bytes_below(left.dir.path()) == before));
    CHECK_FALSE(std::filesystem::exists(folder));
}

}  // namespace
}  // namespace weir::apply
