#include "obs/audit_buffer.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <cstddef>
#include <string>
#include <vector>

namespace weir::obs {
namespace {

TEST_CASE("audit buffer: equal changes are listed, and equal refusals wait as one row") {
    AuditBuffer buffer;
    const AuditRow change{AuditKind::change, 1, "save_query"};
    for (int i = 0; i < 2; ++i) {
        buffer.add(change);
        buffer.add({AuditKind::refusal, 5 + i, "refused"});
    }
    CHECK(buffer.take(false) == std::vector{change, change});
    CHECK(buffer.take(true) == std::vector<AuditRow>{{AuditKind::refusal, 5, "refused", "", "", "", "", 2}});
    CHECK(buffer.take(true).empty());
}

TEST_CASE("audit buffer: a flood from many addresses is counted in few rows, and displaces no change") {
    AuditBuffer buffer;
    for (int i = 0; i < 10'000; ++i)
        buffer.add({AuditKind::refusal, 0, "refused", "", std::to_string(i % 5000)});
    buffer.add({AuditKind::admin_change, 0, "statement", "ops", "", "", std::string(5000, 'x')});
    const std::vector<AuditRow> rows = buffer.take(true);
    REQUIRE(rows.size() == 102);
    CHECK(rows[0].detail.size() == AuditBuffer::detail_bytes_max);
    CHECK(rows[100].count == 2);
    CHECK(rows[101] == AuditRow{AuditKind::refusal, 0, "refused", "", "", "", AuditBuffer::overflow_detail, 9800});
}

// limit: Audit and usage: changes by admins that a node writes at once
// limit: Audit and usage: changes by other keys that it writes at once
// limit: Audit and usage: refusals that it writes at once
// limit: Audit and usage: reads that it writes at once
// limit: Audit and usage: `detail` of a row
TEST_CASE("audit buffer: each kind lists its rows up to its limit, and counts the rest") {
    for (std::size_t kind = 0; kind < audit_kinds; ++kind) {
        const std::size_t most = std::array<std::size_t, audit_kinds>{500, 500, 100, 1000}.at(kind);
        for (const std::size_t count : {most, 3 * most}) {
            AuditBuffer buffer;
            for (std::size_t i = 0; i < count; ++i)
                buffer.add({static_cast<AuditKind>(kind), 0, "a", "k", std::to_string(i), "",
                            std::string(i == 0 ? 100'000 : 4096, 'x')});
            const std::vector<AuditRow> rows = buffer.take(true);
            REQUIRE(rows.size() == (count == most ? most : most + 1));
            CHECK((rows[0].detail.size() == 4096 && rows[1].detail.size() == 4096));
            CHECK((rows.back().detail == AuditBuffer::overflow_detail) == (count > most));
            CHECK(static_cast<std::size_t>(rows.back().count) == (count == most ? 1 : count - most));
        }
    }
}

}  // namespace
}  // namespace weir::obs
