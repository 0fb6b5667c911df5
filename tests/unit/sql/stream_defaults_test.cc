#include "sql/stream_defaults.h"

#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <optional>
#include <string>

namespace weir::sql {
namespace {

CreateStream timed_stream(const std::string& clauses) {
    return parse_as<CreateStream>("CREATE STREAM s (t TIMESTAMP, EVENT TIME t) " + clauses).value();
}

// What follows MAX FUTURE, up to ON ERROR.
std::string defaulted_clauses(const CreateStream& stream) {
    const std::string text = canonical(stream);
    const std::size_t begin = text.find_first_of(" )", text.find("MAX FUTURE ") + 11);
    return text.substr(begin, text.find(" ON ERROR") - begin);
}

TEST_CASE("stream defaults: a new stream is kept forever, in one partition, and trusts no clock") {
    const auto f = [](const std::string& clauses, std::optional<std::int64_t> setting_ms, const std::string& want) {
        CreateStream stream = timed_stream(clauses);
        const Status taken = take_defaults(stream, setting_ms);
        CHECK((taken ? defaulted_clauses(stream) : "refused") == want);
    };
    f("", {}, " CLOCKS UNTRUSTED) PARTITIONS 1 RETAIN FOREVER");
    f("CLOCKS TRUSTED PARTITIONS 4 RETAIN 7d", {}, ") PARTITIONS 4 RETAIN 7d");
    f("MIN 30d", {}, " CLOCKS UNTRUSTED) PARTITIONS 1 RETAIN FOREVER MIN 30d");
    f("MIN 30d", 3'600'000, "refused");
    f("DEDUP KEY (t) WITHIN 30d", 3'600'000, " CLOCKS UNTRUSTED, DEDUP KEY (t) WITHIN 30d) PARTITIONS 1 RETAIN 30d");
    f("WITH ('retention.bytes' = '1000')", 3'600'000, " CLOCKS UNTRUSTED) PARTITIONS 1 RETAIN 1h MAX 1KB");
    f("WITH ('cleanup.policy' = 'compact')", 3'600'000, " CLOCKS UNTRUSTED) PARTITIONS 1 RETAIN FOREVER");
}

TEST_CASE("stream defaults: an omitted clause keeps the stored value") {
    const CreateStream stored = timed_stream("PARTITIONS 2 RETAIN 30d MAX 1GB MIN 7d");
    const auto f = [&stored](const std::string& clauses, const std::string& want) {
        CreateStream stream = timed_stream(clauses);
        keep_stored_clauses(stream, stored);
        CHECK(defaulted_clauses(stream) == want);
    };
    f("", ") PARTITIONS 2 RETAIN 30d MAX 1GB MIN 7d");
    f("RETAIN 90d CLOCKS UNTRUSTED", " CLOCKS UNTRUSTED) PARTITIONS 2 RETAIN 90d MAX 1GB MIN 7d");
    f("RETAIN 7d", ") PARTITIONS 2 RETAIN 7d MAX 1GB");
    f("MAX NONE MIN NONE", ") PARTITIONS 2 RETAIN 30d");
    f("WITH ('retention.bytes' = '1000')", ") PARTITIONS 2 RETAIN 30d MAX 2KB MIN 7d");
    f("WITH ('cleanup.policy' = 'compact')", ") PARTITIONS 2 RETAIN FOREVER");
}

TEST_CASE("stream defaults: in the log, an omitted clause means what it always did") {
    CHECK(defaulted_clauses(timed_stream("")) == ") PARTITIONS 4 RETAIN 7d");
}

}  // namespace
}  // namespace weir::sql
