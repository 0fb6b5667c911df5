// Writes histories to a folder as leaders would, and reads them back.
#include "archive/reader.h"
#include "archive/verify.h"
#include "archive/writer.h"
#include "base/encodings.h"
#include "shard/new_log.h"
#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <filesystem>
#include <string>
#include <vector>

namespace weir::archive {
namespace {

using test::ok;

constexpr std::int64_t noon_ms = 1'772'366'400'000;  // 2026-03-01T12:00:00Z
constexpr std::int64_t minute_ms = 60'000;

// The entry at each index is appended that many minutes after noon.
std::int64_t time_at(std::uint64_t index) {
    return noon_ms + static_cast<std::int64_t>(index) * minute_ms;
}

LogObject log_object(std::uint64_t first, std::uint64_t last, const log::Section& section = log::Tick{}) {
    LogObject object;
    object.head.first = LogIndex(first);
    object.head.last = LogIndex(last);
    object.head.time_ms = time_at(last);
    for (std::uint64_t index = first; index <= last; index++) {
        const std::string payload = log::encode_entry_head(time_at(index), 1) + log::encode_section(section);
        object.entries += shard::rest_entry_head({LogIndex(index), Term(1), 1, {}}, payload.size()) + payload;
    }
    return object;
}

struct Vault {
    test::TempDir dir;
    Reader reader{ok(connection::make_connection("vault", "file://" + dir.path())), {}};
    Writer writer{reader.store(), "h"};

    Listing listing() { return ok(list_history(reader.store(), "h", "")); }

    // Returns how many files had to be read. Each file is smaller than a piece.
    std::size_t put_base(std::uint64_t index, const std::vector<std::string>& files, bool completes = true) {
        Base base;
        base.head = {LogIndex(index), time_at(index)};
        base.manifest.point = {LogIndex(index), Term(1), time_at(index), Format::v5};
        base.manifest.members = {{{1, "n1"}}};
        for (const std::string& bytes : files)
            base.manifest.files.push_back(
                {concat("f.", base.manifest.files.size()), bytes.size(), shard::add_to_checksum(0, bytes)});
        const std::vector<std::uint32_t> needed = ok(writer.begin_base(base));
        for (const std::uint32_t file : needed)
            REQUIRE(writer.put_piece(file, files[file]));
        if (completes) REQUIRE(writer.end_base());
        return needed.size();
    }

    // Returns "BASE-LAST" of a restore, or the name of its error.
    std::string restore(const Point& point = {}) {
        const Listing history = listing();
        const Result<Base> base = reader.base_before(history, point);
        if (!base) return errc_name(base.error().code);
        std::uint64_t count = 0;
        const auto reached = reader.read_log(history, base.value(), point, [&count](std::string_view) {
            count++;
            return Status();
        });
        if (!reached) return errc_name(reached.error().code);
        CHECK(base.value().head.index.value + count == reached.value().index.value);
        return concat(base.value().head.index.value, '-', reached.value().index.value);
    }

    Verified verified() { return ok(verify(reader, listing())); }
};

Point at_index(std::uint64_t index) {
    return {.index = LogIndex(index)};
}

}  // namespace

TEST_CASE("an object notices every flipped bit, every cut and another path") {
    const std::string object = seal("h/marks/1", "some content");
    CHECK(ok(unseal("h/marks/1", object)) == "some content");
    CHECK_FALSE(unseal("h/marks/2", object));
    for (std::size_t bit = 0; bit < object.size() * 8; bit++) {
        std::string flipped = object;
        flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
        REQUIRE(unseal("h/marks/1", flipped).error().code == Errc::corrupt);
        REQUIRE_FALSE(unseal("h/marks/1", object.substr(0, bit / 8)));
    }
}

TEST_CASE("golden bytes and paths") {
    const LogHead head{ShardId(1), LogIndex(2), LogIndex(3), LogIndex(4), LogIndex(5), LogIndex(6), 7, noon_ms};
    CHECK(log_path("h", head) == "h/log/2026-03-01T12/00000000000000000002-00000000000000000003");
    CHECK(to_hex(head.encode()) ==
          "01000200000000000000030000000000000004000000000000000500000000000000060000000000000007000000000000"
          "00000a45a99c010000000000000000000000000000000000000000000000");
    CHECK(to_hex(encode_marks({{Mark::Kind::key, LogIndex(1), 2, "k"}})) ==
          "010000000201000000000000000200000000000000010000006b");
}

TEST_CASE("a restore ends at an index, at a time or at the end, and begins with the newest base before that") {
    Vault vault;
    CHECK(vault.restore() == "not_found");
    vault.put_base(3, {"a"});
    REQUIRE(vault.writer.put_log(log_object(2, 5)));
    REQUIRE(vault.writer.put_log(log_object(6, 20)));
    vault.put_base(10, {"b"});
    CHECK(vault.restore() == "10-20");
    CHECK(vault.restore(at_index(2)) == "not_found");
    CHECK(vault.restore(at_index(3)) == "3-3");
    CHECK(vault.restore(at_index(9)) == "3-9");
    CHECK(vault.restore(at_index(10)) == "10-10");
    CHECK(vault.restore(at_index(21)) == "not_found");
    CHECK(vault.restore({.time_ms = time_at(3) - 1}) == "not_found");
    CHECK(vault.restore({.time_ms = time_at(5)}) == "3-5");
    CHECK(vault.restore({.time_ms = time_at(7) - 1}) == "3-6");
    CHECK(vault.restore({.time_ms = time_at(99)}) == "10-20");
}

TEST_CASE("overlaps of two leaders are skipped, and fail if they differ") {
    Vault vault;
    vault.put_base(1, {"a"});
    for (const LogObject& object : {log_object(2, 9), log_object(4, 6), log_object(8, 12)})
        REQUIRE(vault.writer.put_log(object));
    CHECK(vault.restore() == "1-12");
    CHECK(vault.verified().damage.empty());
    REQUIRE(vault.writer.put_log(log_object(11, 11, log::Flush{})));
    CHECK(vault.restore() == "corrupt");
    CHECK(vault.restore(at_index(10)) == "1-10");
    CHECK(vault.verified().damage.size() == 1);
}

TEST_CASE("a second writer uploads nothing, and objects of two logs are damage") {
    Vault vault;
    vault.put_base(1, {"a"});
    LogObject first = log_object(2, 4), of_clone = log_object(5, 6);
    for (std::uint64_t index = 1; index <= 4; index++) {
        first.head.history.add(LogIndex(index), Term(1), 1);
        of_clone.head.history.add(LogIndex(index), Term(1), 2);
    }
    REQUIRE(vault.writer.put_log(first));
    for (const std::uint64_t last : {3U, 4U, 5U})
        CHECK(vault.writer.put_log(log_object(2, last, log::Mark{})).error().code == Errc::already_exists);
    CHECK(vault.listing().marks.empty());
    REQUIRE(vault.writer.put_log(of_clone));
    CHECK(vault.restore() == "corrupt");
    CHECK(vault.restore(at_index(4)) == "1-4");
    CHECK(vault.verified().damage.size() == 1);
}

TEST_CASE("a gap is not found, and a missing object is damage") {
    Vault vault;
    vault.put_base(1, {"a"});
    LogObject after_gap = log_object(10, 12);
    after_gap.head.gap_after = LogIndex(6);
    after_gap.head.gap_before = LogIndex(10);
    for (const LogObject& object : {log_object(2, 4), log_object(5, 6), after_gap})
        REQUIRE(vault.writer.put_log(object));
    CHECK(vault.restore() == "not_found");
    CHECK(vault.verified().damage.size() == 1);
    vault.put_base(11, {"b"});
    CHECK(vault.restore() == "11-12");
    CHECK(vault.restore(at_index(6)) == "1-6");
    CHECK(vault.restore(at_index(7)) == "not_found");
    CHECK(vault.restore({.time_ms = time_at(8)}) == "not_found");
    CHECK(vault.verified().damage.empty());
    CHECK(vault.verified().gaps.size() == 1);
    REQUIRE(vault.reader.store().remove(vault.listing().log[1].path));
    CHECK(vault.restore(at_index(6)) == "corrupt");
    CHECK(vault.verified().damage.size() == 1);
}

TEST_CASE("a log that ends before the newest base has a gap there") {
    Vault vault;
    vault.put_base(1, {"a"});
    REQUIRE(vault.writer.put_log(log_object(2, 4)));
    vault.put_base(9, {"b"});
    CHECK(vault.restore() == "9-9");
    CHECK(vault.restore(at_index(5)) == "not_found");
    CHECK(vault.restore({.time_ms = time_at(6)}) == "not_found");
}

TEST_CASE("marks name the entry before a DROP, a DELETE or a removed key, and verify misses them") {
    Vault vault;
    vault.put_base(1, {"a"});
    REQUIRE(vault.writer.put_log(log_object(2, 2, log::Mark{log::Mark::Kind::drop, "DROP STREAM s"})));
    REQUIRE(vault.writer.put_log(log_object(3, 3, log::ObjectDrop{"login", "token"})));
    REQUIRE(vault.writer.put_log(log_object(4, 4, log::ObjectDrop{"key", "ann"})));
    const std::vector<Mark> marks{{Mark::Kind::drop, LogIndex(1), time_at(2), "DROP STREAM s"},
                                  {Mark::Kind::key, LogIndex(3), time_at(4), "ann"}};
    CHECK(ok(vault.reader.marks(vault.listing(), {})) == marks);
    CHECK(ok(vault.reader.marks(vault.listing(), LogIndex(3))).size() == 1);
    CHECK(ok(vault.reader.marks(vault.listing(), LogIndex(4))).empty());
    REQUIRE(vault.reader.store().remove(marks_path("h", LogIndex(3))));
    CHECK(vault.verified().damage == std::vector{marks_path("h", LogIndex(3)) + " is missing"});
}

TEST_CASE("a base reuses the pieces of the newest one and of later attempts, unless they are gone") {
    Vault vault;
    CHECK(vault.put_base(1, {"a", "b"}) == 2);
    CHECK(vault.put_base(2, {"a", "c"}, false) == 1);
    CHECK(vault.put_base(3, {"a", "c", "b"}) == 2);
    CHECK(vault.listing().pieces.size() == 3);
    const Base base = ok(read_base(vault.reader.store(), "h", LogIndex(3)));
    REQUIRE(vault.reader.store().remove(piece_path("h", base.pieces[0][0])));
    CHECK(vault.verified().damage.size() == 2);
    CHECK(vault.put_base(4, {"a", "c", "b"}) == 1);
    CHECK(vault.listing().pieces.back().base == LogIndex(4));
}

TEST_CASE("a base is not completed if a piece was deleted in the meantime") {
    Vault vault;
    vault.put_base(1, {"a"}, false);
    REQUIRE(vault.reader.store().remove(piece_path("h", vault.listing().pieces[0])));
    CHECK(vault.writer.end_base().error().code == Errc::conflict);
    CHECK(vault.listing().bases.empty());
}

TEST_CASE("expiry keeps the newest base that is too old, with all after it, and other histories") {
    Vault vault;
    Writer other(vault.reader.store(), "h2");
    REQUIRE(other.put_log(log_object(1, 1)));
    vault.put_base(1, {"a", "old"});
    REQUIRE(vault.writer.put_log(log_object(2, 2, log::Mark{})));
    REQUIRE(vault.writer.put_log(log_object(3, 90)));
    vault.put_base(80, {"a", "b"});
    vault.put_base(85, {"a", "c"});
    vault.put_base(88, {"a", "unfinished"}, false);
    REQUIRE(vault.writer.expire(time_at(80)));
    CHECK(vault.restore(at_index(1)) == "1-1");
    REQUIRE(vault.writer.expire(time_at(80) + 1));
    const Listing left = vault.listing();
    CHECK(left.bases == std::vector{LogIndex(80), LogIndex(85)});
    CHECK((left.log.size() == 1 && left.marks.empty() && left.pieces.size() == 4));
    CHECK_FALSE(std::filesystem::exists(vault.dir.file("h/log/2026-03-01T12")));
    CHECK(vault.restore(at_index(82)) == "80-82");
    CHECK(vault.verified().damage.empty());
    CHECK(ok(list_history(vault.reader.store(), "h2", "")).log.size() == 1);
}

TEST_CASE("a base that has lost a piece stops counting in that piece's turn, until the next base uploads it") {
    Vault vault;
    const std::vector<std::string> files{"a", "b", "c", "d", "e", "f"};
    const auto turns_without_base = [&vault] {
        int count = 0;
        for (std::uint64_t turn = 0; turn < 3; turn++)
            if (ok(vault.writer.find_end(time_at(turn))).base.index == LogIndex()) count++;
        return count;
    };
    vault.put_base(10, files);
    CHECK(turns_without_base() == 0);
    REQUIRE(vault.reader.store().remove(piece_path("h", vault.listing().pieces.back())));
    CHECK(turns_without_base() == 1);
    CHECK(vault.put_base(10, files) == 1);
    CHECK(turns_without_base() == 0);
}

TEST_CASE("a new leader finds the end, however old it is, and knows whether it is that of its own log") {
    Vault vault;
    CHECK(ok(vault.writer.find_end(noon_ms)).log.last == LogIndex());
    log::History own, other;
    own.add(LogIndex(1), Term(1), noon_ms);
    other = own;
    own.add(LogIndex(200), Term(1), time_at(200));
    other.add(LogIndex(150), Term(2), time_at(150));
    other.add(LogIndex(300), Term(2), time_at(300));
    LogObject last = log_object(101, 200);
    last.head.history = own;
    REQUIRE(vault.writer.put_log(log_object(1, 100)));
    REQUIRE(vault.writer.put_log(last));
    for (const std::uint64_t later : {190u, 200u, 400u, 1'500u, 100'000u}) {
        const End end = ok(End::decode(ok(Writer(vault.reader.store(), "h").find_end(time_at(later))).encode()));
        CHECK(end.log.last == LogIndex(200));
        CHECK(end.belongs_to(own, LogIndex(200)));
        CHECK_FALSE(end.belongs_to(own, LogIndex(199)));
        CHECK_FALSE(end.belongs_to(other, LogIndex(300)));
    }
}

}  // namespace weir::archive
