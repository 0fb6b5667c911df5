#include "replica/row_changes.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::replica {
namespace {

// As another node sends them.
record::DecodedEvents rows_with_hashes(std::uint64_t first, std::size_t count = 1) {
    record::DecodedEvents events;
    events.raw.resize(count);
    for (std::size_t row = 0; row < count; ++row)
        events.fingerprint.push_back({0, first + row});
    return events;
}

}  // namespace

TEST_CASE("a change of a table's row is never missed, and that of another row does not count") {
    RowChanges changes;
    const record::Stream table;
    std::int64_t now_us = 0;
    const auto note = [&](std::uint64_t index, const record::DecodedEvents& events) {
        changes.note(table, &events, LogIndex(index), now_us);
    };
    const auto last = [&](std::uint64_t hash) {
        return changes.last_change(table, rows_with_hashes(hash), now_us).value;
    };
    note(1, rows_with_hashes(7));
    CHECK(last(8) == 1);  // the table was not watched yet
    note(2, rows_with_hashes(7));
    CHECK(last(7) == 2);
    CHECK(last(8) == 1);
    CHECK(last(0) == 2);
    note(3, rows_with_hashes(0));
    CHECK(last(8) == 3);
    changes.note_all(LogIndex(4));
    CHECK(last(8) == 4);
    note(5, rows_with_hashes(9));
    for (std::uint64_t index = 6; index < 9; ++index) {
        note(index, rows_with_hashes(index << 20, RowChanges::generation_keys));
        CHECK(last(9) >= 5);
        CHECK(last(index << 20) == index);
    }
    now_us += RowChanges::watch_us + 1;
    note(9, rows_with_hashes(7));
    CHECK(last(8) == 9);
}

}  // namespace weir::replica
