#include "server/identity.h"

#include "base/crc32c.h"
#include "os/real_disk.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>

namespace weir::server {
namespace {

struct IdentityFolder {
    ::weir::test::TempDir dir;
    std::unique_ptr<os::Disk> disk = os::make_real_disk();
    std::string file() const { return dir.path() + "/weir.identity"; }
    Result<Identity> load() const { return load_identity(*disk, dir.path()); }
    std::string text() const {
        std::ifstream in(file());
        return {std::istreambuf_iterator<char>(in), {}};
    }
    void put(const std::string& text) const { std::ofstream(file()) << text; }
};

TEST_CASE("an identity is made once, and read again as it was") {
    const IdentityFolder f;
    const auto made = f.load();
    REQUIRE(made);
    CHECK(made.value().id.size() == 32);
    const auto again = f.load();
    REQUIRE(again);
    CHECK(again.value().id == made.value().id);
    CHECK(again.value().hash_seed == made.value().hash_seed);
    const IdentityFolder other;
    CHECK(other.load().value().hash_seed != made.value().hash_seed);
}

TEST_CASE("no byte of an identity may change: with another seed no event would be known as a duplicate") {
    const IdentityFolder f;
    REQUIRE(f.load());
    const std::string whole = f.text();
    for (std::size_t i = 0; i < whole.size(); ++i) {
        INFO(i);
        std::string changed = whole;
        changed[i] = changed[i] == '1' ? '2' : '1';
        f.put(changed);
        const auto read = f.load();
        REQUIRE_FALSE(read);
        CHECK(read.error().code == Errc::corrupt);
        f.put(whole.substr(0, i));
        CHECK_FALSE(f.load());
    }
    f.put(whole + "\n");
    CHECK_FALSE(f.load());
}

TEST_CASE("an identity says format 3 once that is allowed, keeps it, and a newer one is refused") {
    const IdentityFolder f;
    Identity identity = f.load().value();
    REQUIRE(allow_format(*f.disk, f.dir.path(), Format::v2, identity));
    CHECK(f.text().starts_with("weirhouse data directory, format 1\n"));
    REQUIRE(allow_format(*f.disk, f.dir.path(), Format::v3, identity));
    REQUIRE(allow_format(*f.disk, f.dir.path(), Format::v2, identity));
    REQUIRE(make_directory_id(*f.disk, f.dir.path(), 0, identity));
    CHECK(f.text().starts_with("weirhouse data directory, format 3\n"));
    CHECK(f.load().value().format == Format::v3);
    CHECK(f.load().value().directory_id == identity.directory_id);

    const std::string newer =
        concat("weirhouse data directory, format ", static_cast<std::uint32_t>(format_newest) + 1, "\nsomething new\n");
    std::array<char, 24> checksum{};
    std::snprintf(checksum.data(), checksum.size(), "crc32c %08x\n", crc32c(0, newer));
    f.put(newer + checksum.data());
    CHECK(f.load().error().code == Errc::unsupported);
}

TEST_CASE("an identity alone is told from a directory with data, and from an empty one") {
    const IdentityFolder f;
    const auto is_bare = [&f] { return has_only_identity(*f.disk, f.dir.path()).value(); };
    CHECK_FALSE(is_bare());
    REQUIRE(f.load());
    CHECK(is_bare());
    for (const char* part : {"/wal", "/shards"}) {
        REQUIRE(f.disk->make_dirs(f.dir.path() + part));
        CHECK_FALSE(is_bare());
        std::filesystem::remove(f.dir.path() + part);
    }
}

const cluster::ClusterIdentity cluster_c{std::string(32, 'c'), 0xff};

TEST_CASE("an identity of before clusters gets a directory id once, and its cluster's seed") {
    const IdentityFolder f;
    Identity identity = f.load().value();
    const std::string before = f.text();
    CHECK(before.starts_with("weirhouse data directory, format 1\n"));
    CHECK(identity.directory_id.empty());
    REQUIRE(make_directory_id(*f.disk, f.dir.path(), 0, identity));
    const std::string directory_id = identity.directory_id;
    CHECK(directory_id.size() == 32);
    CHECK(directory_id != identity.id);
    REQUIRE(make_directory_id(*f.disk, f.dir.path(), 0, identity));
    CHECK(identity.directory_id == directory_id);
    CHECK(f.text().starts_with("weirhouse data directory, format 2\n"));

    REQUIRE(enter_cluster(*f.disk, f.dir.path(), cluster_c, true, identity));
    const Identity read = f.load().value();
    CHECK(read.id == identity.id);
    CHECK(read.directory_id == directory_id);
    CHECK(read.cluster_id == cluster_c.cluster_id);
    CHECK(read.hash_seed == 0xff);
}

TEST_CASE("golden bytes of a member's identity") {
    const IdentityFolder f;
    const std::string golden = "weirhouse data directory, format 2\nid " + std::string(32, 'a') +
                               "\nhash_seed 00000000000000ff\ndirectory " + std::string(32, 'd') + "\ncluster " +
                               std::string(32, 'c') + "\ncrc32c 95c6de75\n";
    f.put(golden);
    Identity identity = f.load().value();
    CHECK(identity.hash_seed == 255);
    CHECK(identity.directory_id == std::string(32, 'd'));
    CHECK(identity.cluster_id == std::string(32, 'c'));
    for (std::size_t i = 0; i < golden.size(); ++i) {
        INFO(i);
        std::string changed = golden;
        changed[i] = changed[i] == '1' ? '2' : '1';
        f.put(changed);
        CHECK_FALSE(f.load());
        f.put(golden.substr(0, i));
        CHECK_FALSE(f.load());
    }
}

TEST_CASE("a directory enters no second cluster, and brings no events with another seed") {
    const IdentityFolder f;
    Identity identity = f.load().value();
    REQUIRE(make_directory_id(*f.disk, f.dir.path(), 0, identity));
    const auto fails = [&](const cluster::ClusterIdentity& shared, bool is_empty) {
        const std::string before = f.text();
        const Status entered = enter_cluster(*f.disk, f.dir.path(), shared, is_empty, identity);
        REQUIRE_FALSE(entered);
        CHECK(entered.error().code == Errc::conflict);
        CHECK(f.text() == before);
    };
    fails(cluster_c, false);
    const cluster::ClusterIdentity own{cluster_c.cluster_id, identity.hash_seed};
    REQUIRE(enter_cluster(*f.disk, f.dir.path(), own, false, identity));  // as its founder
    REQUIRE(enter_cluster(*f.disk, f.dir.path(), own, false, identity));
    fails({std::string(32, 'd'), identity.hash_seed}, true);
}

}  // namespace
}  // namespace weir::server
