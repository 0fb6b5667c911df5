#include "base/format.h"
#include "bench.h"
#include "durable/checkpoint.h"

namespace weir::apply {

TEST_CASE("format: it is raised by an entry, once, and a replay and a checkpoint keep it") {
    Bench b;
    const auto stored = [&b] { return AppliedRecord::decode(*b.state->get(applied_key).value()).value().format; };
    REQUIRE(b.add({log::CatalogDrop{}}));
    b.checkpoint();
    CHECK(b.applier->format() == Format::v2);
    CHECK(stored() == Format::v2);

    REQUIRE(b.add({log::RaiseFormat{Format::v3}}, true));
    REQUIRE(b.add({log::RaiseFormat{Format::v3}}, true));
    b.settle();
    CHECK(b.answers.back().has_value());
    CHECK(b.applier->format() == Format::v3);
    b.reopen_and_replay();
    CHECK(b.applier->format() == Format::v3);
    b.checkpoint();
    CHECK(stored() == Format::v3);
    b.reopen_and_replay();
    CHECK(b.applier->format() == Format::v3);
}

TEST_CASE("format: a checkpoint has the version 1 until format 3, and a newer one is refused") {
    constexpr std::size_t version_at = 24;
    AppliedRecord record;
    CHECK(record.encode()[version_at] == 1);
    record.format = Format::v3;
    std::string bytes = record.encode();
    CHECK(bytes[version_at] == 3);
    record.format = Format::v8;
    CHECK(record.encode()[version_at] == 8);
    CHECK(AppliedRecord::decode(record.encode()).value().format == Format::v8);
    for (const int unknown : {0, 2, static_cast<int>(format_newest) + 1}) {
        bytes[version_at] = static_cast<char>(unknown);
        CHECK_FALSE(AppliedRecord::decode(bytes));
    }
}

}  // namespace weir::apply
