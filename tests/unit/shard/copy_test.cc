#include "shard/copy.h"

#include "base/crc32c.h"
#include "base/encodings.h"
#include "base/wire.h"
#include "copy_bench.h"
#include "support/power_cut.h"

namespace weir::shard::test {
namespace {

constexpr log::WalOptions copy_wal{16 << 10, 64 << 10};

// The receiver's: one file is as on the sender, one differs, and one is not there at all.
Files older_files() {
    return {{"view.db", "older"}, {"streams/0_2/p0/0.log", std::string(700, 'e')}, {"streams/0_2/p0/9.log", "gone"}};
}

// A node in term 5 that has voted for node 1, with entries of term 2 up to `log_end`.
void make_receiver(os::Disk& disk, std::uint64_t log_end) {
    write_files(disk, "d/shards/0", older_files());
    const auto wal = ok(log::Wal::open(disk, "d/wal", copy_wal));
    ok(wal->append_start(ShardId(0), {77, Term(5), 1, "", {}, {}}));
    std::vector<log::WalPlace> places;
    for (std::uint64_t index = 1; index <= log_end; index++)
        ok(wal->append({{ShardId(0), LogIndex(index), Term(2), 1, {"entry"}}}, places));
    ok(wal->sync());
}

Status install(os::Disk& disk) {
    return install_copy(disk, "d", ShardId(0), copy_wal, 99);
}

Status get_copy(CopySender& sender, os::Disk& disk) {
    TRY(mark_complete(disk, incoming_dir("d"), TRY(sender.send(disk))));
    return install(disk);
}

log::RecoveredShard log_on(os::Disk& disk) {
    log::WalContents found;
    ok(log::read_wal(disk, "d/wal", found));
    return found.shards[ShardId(0)];
}

// A node that had a log of its own has to purge that later.
Files installed(Files copied) {
    copied[std::string(apply::leftovers_file)] = "";
    return copied;
}

}  // namespace

TEST_CASE("copy: a manifest with any changed byte, or a path that leaves its folder, is refused") {
    CopyManifest manifest{{LogIndex(5), Term(2), 7}, 42, {{{1, "n1"}}}, {{"streams/0_2/p0/0.log", 10, 11}}};
    const std::string bytes = manifest.encode();
    CHECK(ok(CopyManifest::decode(bytes)).encode() == bytes);
    for (std::size_t at = 0; at < bytes.size(); at++) {
        std::string changed = bytes;
        changed[at] ^= 1;
        CHECK(error_of(CopyManifest::decode(changed)) == "corrupt");
        CHECK(error_of(CopyManifest::decode(bytes.substr(0, at))) == "corrupt");
    }
    for (const char* path : {"", "/view.db", "../view.db", "streams/../../view.db", "view db"}) {
        manifest.files[0].path = path;
        CHECK(error_of(CopyManifest::decode(manifest.encode())) == "corrupt");
    }
}

TEST_CASE("copy: a request of an unknown kind or length is refused") {
    const std::string bytes = CopyRequest{CopyRequest::Kind::read, "a", LogIndex(1), 2, 3}.encode();
    CHECK(ok(CopyRequest::decode(bytes)).offset == 3);
    for (const std::string& wrong : {bytes.substr(0, bytes.size() - 1), bytes + 'x', '\x40' + bytes.substr(1),
                                     CopyRequest{CopyRequest::Kind::open, std::string(129, 'a')}.encode()})
        CHECK(error_of(CopyRequest::decode(wrong)) == "invalid_argument");
}

TEST_CASE("copy: it replaces files and log, and the node keeps its term and vote") {
    CopySender sender;
    os::SimDisk disk(1, {0, 0});
    make_receiver(disk, 20);
    ok(get_copy(sender, disk));
    CHECK(sender.reads == 2);  // not the segment that it had, nor the empty file
    CHECK(!ok(disk.exists(incoming_dir("d"))));
    CHECK(sender.outgoing().empty());
    disk.crash();
    CHECK(read_files(disk, "d/shards/0") == installed(sender.files));
    const log::RecoveredShard own = log_on(disk);
    CHECK(own.entries.empty());
    CHECK(own.start.checkpoint_index == LogIndex(20));
    CHECK(own.start.checkpoint_term == Term(3));
    CHECK(own.start.membership == sender.members.encode());
    CHECK(own.start.incarnation == 77);
    CHECK(own.start.term == Term(5));
    CHECK(own.start.vote == 1);
}

TEST_CASE("copy: a new node gets its log from it, and a file larger than a piece comes whole") {
    CopySender sender;
    sender.files["view.db"] = std::string(copy_piece_bytes, 'a') + "end";
    os::SimDisk disk(1, {});
    ok(get_copy(sender, disk));
    CHECK((read_files(disk, "d/shards/0") == sender.files));
    CHECK(log_on(disk).start.incarnation == 99);
    CHECK(log_on(disk).start.term == Term(3));
}

TEST_CASE("copy: a node keeps its later entries if they continue the copy, because it may have acknowledged them") {
    for (const Term term : {Term(2), Term(3)}) {
        CopySender sender;
        sender.point.term = term;
        os::SimDisk disk(1, {});
        make_receiver(disk, 23);
        ok(get_copy(sender, disk));
        CHECK(read_files(disk, "d/shards/0") == installed(sender.files));
        CHECK(log_on(disk).last_index() == LogIndex(term == Term(2) ? 23 : 20));
    }
}

TEST_CASE("copy: one that ends before the node's own log begins is discarded") {
    CopySender sender;
    os::SimDisk disk(1, {});
    ok(get_copy(sender, disk));
    sender.point.index = LogIndex(19);
    CHECK(error_of(get_copy(sender, disk)) == "conflict");
    ok(install(disk));  // the next start
    CHECK(log_on(disk).last_index() == LogIndex(20));
}

TEST_CASE("copy: two files that each end with their own CRC are told apart") {
    const auto sealed = [](const std::string& record) {
        return record + std::string(bytes_of(le32(crc32c(0, record))));
    };
    CopySender sender;
    sender.files["streams/0_2/p0/0.idx"] = sealed("new");
    os::SimDisk disk(1, {});
    write_files(disk, "d/shards/0", {{"streams/0_2/p0/0.idx", sealed("old")}});
    ok(get_copy(sender, disk));
    CHECK(read_files(disk, "d/shards/0") == sender.files);
}

TEST_CASE("copy: one from before the receiver was admitted is refused, because no node could start with it") {
    CopySender sender;
    sender.members.learners.clear();
    os::SimDisk disk(1, {});
    CHECK(error_of(sender.send(disk)) == "not_found");
    CHECK(sender.reads == 0);
}

TEST_CASE("copy: a piece that was changed on its way fails it, and the next attempt fetches only what is missing") {
    for (const bool is_longer : {false, true}) {
        CopySender sender;
        os::SimDisk disk(1, {});
        const auto failed = sender.send(disk, [&](const CopyRequest& request) {
            auto answer = sender.answer(request);
            if (!answer || !answer.value().starts_with("vvv")) return answer;
            return Result<std::string>(is_longer ? answer.value() + 'v' : answer.value().replace(9, 1, "w"));
        });
        CHECK(error_of(failed) == "corrupt");
        sender.reads = 0;
        sender.files.erase("state/data.mdb");
        ok(sender.send(disk));
        CHECK(sender.reads == 1);
        CHECK(read_files(disk, "d/shards/incoming/files") == sender.files);
    }
}

TEST_CASE("copy: after a power cut at any operation a start finds the old files and log, or the new ones") {
    for (const double survival : {0.0, 0.5, 1.0}) {
        const auto round = [](weir::test::PowerCut& power) {
            CopySender sender;
            make_receiver(power.disk, 10);
            power.arm();
            const Status copied = get_copy(sender, power.disk);
            power.restart();
            ok(install(power.disk));
            const bool is_new = log_on(power.disk).last_index() == LogIndex(20);
            CHECK((is_new || !copied));
            CHECK(read_files(power.disk, "d/shards/0") == (is_new ? installed(sender.files) : older_files()));
            CHECK(log_on(power.disk).entries.size() == (is_new ? 0 : 10));
            ok(get_copy(sender, power.disk));
            CHECK(read_files(power.disk, "d/shards/0") == installed(sender.files));
        };
        CHECK(weir::test::cut_power_at_every_operation({survival, survival}, round) > 30);
    }
}

TEST_CASE("a copy's manifest and request: golden bytes") {
    const CopyManifest manifest{
        {LogIndex(1), Term(2), 3, Format::v3}, 4, {{{7, "x"}}}, {{"view.db", 5, 6}}, ShardId(8), "h"};
    CHECK(to_hex(manifest.encode()) ==
          "77656972636f7079030000000100000000000000020000000000000003000000000000000400000000000000100000000101"
          "00070000000000000001000000780100000007000000766965772e6462050000000000000006000000000000000800010000"
          "00688c48c9cb");
    CHECK(ok(CopyManifest::decode(manifest.encode())).encode() == manifest.encode());
    CHECK(to_hex(CopyRequest{CopyRequest::Kind::read, "c", LogIndex(1), 2, 3}.encode()) ==
          "0201000000630100000000000000020000000300000000000000");
}

}  // namespace weir::shard::test
