#include "statement/deleting/change_records.h"

#include "base/check.h"
#include "base/limits.h"
#include "binder/tokens.h"
#include "planner/change_stream.h"
#include "statement/deleting/delete_search.h"

#include <algorithm>

namespace weir::statement {
namespace {

// A consumer without a group leaves no trace, and gets the shorter time. Groups commit every five seconds by default.
constexpr std::int64_t reader_wait_us_min = 1'000'000, reader_wait_us_max = 7'000'000;
constexpr std::size_t sought_key_bytes_max = 2 * limits::mib;  // of one query

}  // namespace

ChangeRecords::ChangeRecords(const Run& run, const apply::Definitions& all, const apply::ViewDefinition& stream)
    : run_(run), name_(sql::quoted_name(stream.name)) {
    CHECK(stream.type == apply::FlowType::change_stream);
    for (const auto& [name, source] : all.views) {
        if (source->id != stream.sources.at(0) || source->as_table == nullptr) continue;
        if (const std::optional<std::string> window = apply::window_column_of(*source->as_table))
            is_expired_sql_ =
                concat("NOT EXISTS (SELECT 1 FROM ", sql::quoted_name(name), ") OR ", sql::quoted_name(*window),
                       " < (SELECT min(", sql::quoted_name(*window), ") FROM ", sql::quoted_name(name), ')');
    }
}

// The statement has changed data by now, so each query gets a time limit of its own.
Status ChangeRecords::read(const std::string& text, const EachRow::OnRow& on_row, const query::TableRows* table) const {
    auth::Caller unlimited = run_.caller;
    unlimited.streams = unlimited.groups = {};
    shard::Handle& home = run_.context.catalog.home();
    Request request = run_.request;
    request.parameters.clear();
    request.arrived_us = run_.context.clock.monotonic_us();
    request.rows_max = deleted_rows_max;
    request.on_read = nullptr;
    request.worst_health.reset();
    request.min_index = {{home.id(), home.committed()}};
    EachRow rows(on_row);
    if (!TRY(read_rows({run_.context, unlimited, request, rows, false, table}, run_.context.queries, text, rows))
             .truncated)
        return {};
    return make_error(Errc::too_large, "one DELETE removes at most ", deleted_rows_max, " records of ", name_,
                      ": run ALTER STREAM ", name_, " COMPACT");
}

Result<std::int64_t> ChangeRecords::number(const std::string& text) const {
    std::int64_t value = 0;
    TRY(read(text, [&value](const auto& row) { value = row[0].integer; }));
    return value;
}

Status ChangeRecords::read_keys(const std::string& select, const std::set<std::string>& keys,
                                const EachRow::OnRow& on_row) const {
    for (auto key = keys.begin(); key != keys.end();) {
        query::TableRows sought{"sys.sought_keys", query::typed_columns("key TEXT"), {}};
        for (std::size_t bytes = 0; key != keys.end() && bytes < sought_key_bytes_max; bytes += 16 + key++->size())
            sought.rows.push_back({query::text_or_null(*key)});
        TRY(read(select + " WHERE CAST(_key AS TEXT) IN (SELECT key FROM sys.sought_keys)", on_row, &sought));
    }
    return {};
}

Result<ChangeRecords::Found> ChangeRecords::records_of(const std::set<std::string>* keys) const {
    Found found;
    const std::string all = concat(
        "SELECT _offset AS place, _offset < max(_offset) OVER (PARTITION BY _key) AS is_old, "
        "_value IS NULL AS is_gone, (",
        is_expired_sql_, ") IS TRUE AS is_expired, CAST(_key AS TEXT) AS key FROM ", name_);
    const auto add = [&](const auto& row) {
        const bool is_old = row[1].integer != 0, is_gone = row[2].integer != 0;
        if (!is_old && !is_gone && row[3].integer == 0) {
            found.present_rows++;
            return;
        }
        (is_gone && !is_old ? found.tombstones : found.outdated).emplace_back(0, row[0].integer);
        if (!is_old && keys != nullptr) found.gone_keys.emplace(row[4].text);
    };
    TRY(keys != nullptr ? read_keys(all, *keys, add)
                        : read(concat("SELECT * FROM (", all, ") WHERE is_old OR is_gone OR is_expired"), add));
    std::ranges::sort(found.outdated);
    std::ranges::sort(found.tombstones);
    return found;
}

Result<query::EventPlaces> ChangeRecords::events_with(const std::string& relation,
                                                      const std::set<std::string>& keys) const {
    query::EventPlaces places;
    TRY(read_keys("SELECT _partition, _offset FROM " + sql::quoted_name(relation), keys, [&places](const auto& row) {
        places.emplace_back(static_cast<PartitionNo>(row[0].integer), row[1].integer);
    }));
    std::ranges::sort(places);
    return places;
}

Result<bool> ChangeRecords::is_read(const std::string& stream, const query::EventPlaces& events) const {
    std::map<PartitionNo, std::int64_t> last;
    for (const auto& [partition, offset] : events)
        last[partition] = std::max(last[partition], offset);
    const std::string name = sql::quote_string(stream);
    for (const auto& [partition, offset] : last) {
        if (TRY(number(concat("SELECT count(*) FROM sys.group_offsets WHERE stream = ", name,
                              " AND partition = ", partition, " AND committed <= ", offset))) > 0)
            return false;
        // A sink has passed the event if it has no more to write than came afterwards.
        const std::int64_t later = TRY(number(concat("SELECT count(*) FROM ", sql::quoted_name(stream),
                                                     " WHERE _partition = ", partition, " AND _offset > ", offset)));
        if (TRY(number(concat("SELECT count(*) FROM sys.sinks WHERE relation = ", name, " AND (lag <= ", later,
                              ") IS NOT TRUE"))) > 0)
            return false;
    }
    return true;
}

Result<bool> ChangeRecords::wait_for_readers(const std::map<std::string, query::EventPlaces>& events) const {
    Clock& clock = run_.context.clock;
    const std::int64_t began_us = clock.monotonic_us();
    for (std::int64_t next_us = began_us + reader_wait_us_min; !run_.context.stopping; pause_statement()) {
        if (clock.monotonic_us() < next_us) continue;
        bool are_all_read = true;
        for (const auto& [stream, places] : events)
            are_all_read = are_all_read && TRY(is_read(stream, places));
        if (are_all_read || clock.monotonic_us() >= began_us + reader_wait_us_max) return are_all_read;
        next_us = clock.monotonic_us() + reader_wait_us_min / 4;
    }
    return false;
}

}  // namespace weir::statement
