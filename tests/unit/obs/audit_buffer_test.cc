#include "obs/audit_buffer.h"

#include <catch2/catch_test_macros.hpp>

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

}  // namespace
}  // namespace weir::obs
