#include "shard/copy_server.h"

#include "copy_bench.h"

namespace weir::shard::test {

TEST_CASE("copy server: a copy is begun once the log reaches far enough, and is ready with its checksums") {
    CopySender sender;
    CHECK(error_of(sender.open("a", LogIndex(21))) == "building");
    CHECK(sender.orders.empty());
    CHECK(error_of(sender.open("a", LogIndex(20))) == "building");
    CHECK(error_of(sender.open("a", LogIndex(20))) == "building");
    REQUIRE(sender.orders.size() == 1);
    CHECK(sender.orders[0].second.at_least == LogIndex(20));
    CHECK(error_of(sender.server.answer({CopyRequest::Kind::read, "a"})) == "invalid_argument");
    sender.lay_out();
    const CopyManifest manifest = ok(CopyManifest::decode(ok(sender.open("a"))));
    CHECK(manifest.point.index == LogIndex(20));
    CHECK(manifest.hash_seed == 42);
    CHECK(manifest.members == sender.members);
    REQUIRE(manifest.files.size() == sender.files.size());
    for (const CopyManifest::File& file : manifest.files)
        CHECK(ok(file_matches(sender.disk, "s/shards/0.outgoing/1/" + file.path, file)));
    CHECK(error_of(sender.server.answer({CopyRequest::Kind::read, "a", {}, 4, 0})) == "invalid_argument");
    CHECK(error_of(sender.server.answer({CopyRequest::Kind::read, "a", {}, 0, 5})) == "invalid_argument");
    ok(sender.server.answer({CopyRequest::Kind::close, "a"}));
    CHECK(sender.outgoing().empty());
    CHECK(error_of(sender.server.answer({CopyRequest::Kind::read, "a"})) == "not_found");
}

TEST_CASE("copy server: a segment that grows is sent as it was listed") {
    CopySender sender;
    os::SimDisk receiver(1, {});
    ok(sender.send(receiver, [&](const CopyRequest& request) {
        if (request.kind == CopyRequest::Kind::read)
            write_files(sender.disk, "s/shards/0.outgoing/1", {{"streams/0_2/p0/0.log", std::string(900, 'e')}});
        return sender.answer(request);
    }));
    CHECK(read_files(receiver, "d/shards/incoming/files") == sender.files);
}

TEST_CASE("copy server: four copies at once, and one that nobody asks for gives way or expires") {
    CopySender sender;
    for (const char* name : {"a", "b", "c", "d"})
        CHECK(error_of(sender.open(name)) == "building");
    sender.lay_out();
    CHECK(error_of(sender.open("e")) == "overloaded");
    sender.clock.advance_ms(10'000);
    ok(sender.open("a"));
    CHECK(error_of(sender.open("e")) == "building");
    CHECK(error_of(sender.server.answer({CopyRequest::Kind::read, "b"})) == "not_found");
    sender.lay_out();
    sender.clock.advance_ms(600'001);
    for (int i = 0; i < 4; i++)
        sender.server.step();
    CHECK(sender.outgoing().empty());
}

TEST_CASE("copy server: nothing is left of a copy that failed, was closed early, or belonged to an earlier process") {
    CopySender sender;
    (void)sender.open("failed");
    const auto [number, order] = std::exchange(sender.orders, {}).at(0);
    write_files(sender.disk, order.dir, sender.files);
    sender.server.laid_out(number, Error{Errc::disk_full, "no room"});
    CHECK(error_of(sender.open("failed")) == "disk_full");
    (void)sender.open("closed");
    ok(sender.server.answer({CopyRequest::Kind::close, "closed"}));
    sender.lay_out();
    CHECK(sender.outgoing().empty());
    write_files(sender.disk, "s/shards/0.outgoing/7", sender.files);
    ok(sender.server.clear());
    CHECK(sender.outgoing().empty());
}

TEST_CASE("copy server: no copy is begun on a disk that is nearly full") {
    CopySender sender;
    sender.disk.set_capacity(1'999);
    CHECK(error_of(sender.open("a")) == "disk_full");
    CHECK(sender.orders.empty());
}

}  // namespace weir::shard::test
