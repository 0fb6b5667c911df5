#include "cluster/hello.h"

#include "base/encodings.h"
#include "base/wire.h"
#include "hellos.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cluster {
namespace {

using test::hello_of;
using test::random_id;

const char* const hello_list = "n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400";

TEST_CASE("a hello is read as it was written, and no shorter one is") {
    Hello hello = hello_of("n2", Members::parse(hello_list).value());
    hello.cluster_id = random_id('c');
    hello.is_empty = false;
    hello.membership = {{1, "n1", random_id('1')}, {7, "n2", random_id('2')}};
    hello.format = hello.format_max = Format::v3;
    const std::size_t old_size = hello.encode().size() - 18;  // as a program of format 2 sends it
    hello.advertise = os::HostPort{"10.0.0.9", 7400};
    const std::string bytes = hello.encode();
    CHECK(Hello::decode(bytes.substr(0, old_size)).value().format_max == Format::v2);
    CHECK(bytes.size() < hello_bytes_max);
    CHECK(Hello::decode(bytes).value() == hello);
    CHECK(Hello::decode(bytes + "of a later version").value() == hello);
    for (std::size_t i = 0; i < bytes.size(); ++i)
        CHECK(Hello::decode(bytes.substr(0, i)).has_value() == (i == old_size));
    CHECK_FALSE(Hello::decode(std::string(hello_bytes_max + 1, 'x')));
}

TEST_CASE("a node of another architecture is refused") {
    const Members members = Members::parse(hello_list).value();
    Hello x86 = hello_of("n1", members), arm = hello_of("n2", members);
    x86.architecture = Architecture::x86_64;
    arm.architecture = Architecture::arm64;
    CHECK(conflict(x86, Hello::decode(arm.encode()).value()).starts_with("n2 runs on arm64 and this node on x86-64"));
    CHECK(conflict(arm, Hello::decode(x86.encode()).value()).starts_with("n1 runs on x86-64 and this node on arm64"));
}

TEST_CASE("a hello with values that no node says is refused") {
    const Hello good = hello_of("n2", Members::parse(hello_list).value());
    const auto is_refused = [&good](auto&& change, std::string_view what) {
        Hello hello = good;
        change(hello);
        const auto read = Hello::decode(hello.encode());
        REQUIRE_FALSE(read);
        CHECK(read.error().code == Errc::corrupt);
        CHECK(read.error().detail.find(what) != std::string::npos);
    };
    is_refused([](Hello& h) { h.node = "a b"; }, "name");
    is_refused([](Hello& h) { h.members = {}; }, "list");
    is_refused([](Hello& h) { h.cluster_id = "12"; }, "cluster id");
    is_refused([](Hello& h) { h.directory_id = ""; }, "directory id");
    is_refused([](Hello& h) { h.directory_id = random_id('G'); }, "directory id");
    is_refused([](Hello& h) { h.membership = {{1, "", random_id('1')}}; }, "membership");
    is_refused([](Hello& h) { h.membership.assign(membership_max + 1, {1, "n1", random_id('1')}); }, "length");
}

TEST_CASE("nodes that cannot work together say why, and both come to the same") {
    const Members members = Members::parse(hello_list).value();
    const auto says = [&members](auto&& change, std::string_view why) {
        const Hello own = hello_of("n1", members);
        Hello theirs = hello_of("n2", members);
        change(theirs);
        const std::string told = conflict(own, theirs);
        INFO(told);
        CHECK(told.find(why) != std::string::npos);
        CHECK(told.empty() == why.empty());
        CHECK(conflict(theirs, own).empty() == told.empty());
    };
    says([](Hello&) {}, "");
    says([](Hello& h) { h.is_empty = false; }, "");
    says([](Hello& h) { h.cluster_id = random_id('c'); }, "");
    says([](Hello& h) { h.members = Members::parse("n1@other:1,n2@b:1,n3@c:1").value(); }, "");
    says([](Hello& h) { h.node = "n1"; }, "another node is also named n1");
    says([](Hello& h) { h.directory_id = random_id('1'); }, "n2 uses a copy of this node's data directory");
    says([](Hello& h) { h.entry_version = 4; }, "n2 has log format version 4 and this node has version 3");
    says([](Hello& h) { h.format_max = Format::v11; }, "");
    says([](Hello& h) { h.format = h.format_max = Format::v11; },
         "uses data format 11, and n1 reads only up to format 10");
    says([](Hello& h) { h.format = h.format_max = Format::v9; },
         "n2 runs a version before 0.9, which cannot work with this one: stop all nodes, and upgrade them at once");
    says([](Hello& h) { h.expression_version = 2; }, "n2 has SQL expression version 2");
    says([](Hello& h) { h.dedup_memory_bytes = 64 << 20; }, "limits.dedup_memory is 64 MiB on n2 and 128 MiB here");

    Hello own = hello_of("n1", members), theirs = hello_of("n2", members);
    own.cluster_id = random_id('a');
    theirs.cluster_id = random_id('b');
    CHECK(conflict(own, theirs).starts_with("n2 belongs to another cluster (bbbbbbbb, this node to aaaaaaaa)"));
    theirs.cluster_id = own.cluster_id;
    CHECK(conflict(own, theirs).empty());
    theirs.node = "n9";
    CHECK(conflict(own, theirs).empty());  // it may be waiting for `weir node add`
}

TEST_CASE("hello: golden bytes") {
    Hello hello{
        "n", Members::parse("n@h:1").value(), "c", "d", 1, 2, 3, Architecture::arm64, 4, false, {{5, "m", "e"}}};
    hello.format = Format::v3;
    hello.format_max = Format::v4;
    hello.advertise = os::HostPort{"a", 2};
    hello.shard = ShardId(6);
    hello.home_id = "o";
    CHECK(to_hex(hello.encode()) ==
          "010000006e050000006e40683a31010000006301000000640100000000000000020000000300010004000000000000000001"
          "0000000500000000000000010000006d0100000065030000000400000003000000613a320600010000006f");
}

}  // namespace
}  // namespace weir::cluster
