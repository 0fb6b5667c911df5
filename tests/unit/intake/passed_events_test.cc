#include "intake/detail/passed_events.h"

#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::intake {

TEST_CASE("passed events: golden bytes, and a message that is cut before its body is corrupt") {
    Work work;
    work.is_placed = true;
    work.plan.stream = "s";
    work.plan.content_type = "t";
    work.plan.owner = "key";
    work.body = "{}\nraw";
    work.translated = record::Translated{"", 3, {{1, record::Reject::schema_violation, -1, "why", {4, 2}}}, ""};
    const std::string bytes = encode_events(work);
    CHECK(to_hex(bytes) ==
          "01010000007301000000740002030000000000000001000000010000000c0300000077687904000000020000007b7d0a7261"
          "776b657903");
    Work read;
    REQUIRE(decode_events(bytes, read));
    CHECK(encode_events(read) == bytes);
    for (std::size_t size = 0; size < bytes.find("{}"); ++size) {
        Work cut;
        CHECK(!decode_events(bytes.substr(0, size), cut));
    }
}

}  // namespace weir::intake
