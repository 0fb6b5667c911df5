#include "statement/writing/new_keys.h"

#include "base/check.h"
#include "base/json_text.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "record/time.h"
#include "statement/packed_values.h"
#include "statement/writing/held_keys.h"
#include "statement/writing/table_rows.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::int64_t key_look_up_ms = 60'000;
constexpr std::size_t shown_key_bytes_max = 100;  // of one value

// A statement that stores many batches may have run for hours, so each batch gets its own time.
Request request_for_keys(const Run& run) {
    return {.text = {},
            .timeout_ms = key_look_up_ms,
            .arrived_us = run.context.clock.monotonic_us(),
            .committed = run.context.catalog.home().committed(),
            .pool = run.request.pool,
            .worst_health = std::nullopt};
}

std::string shown_key_value(const record::Column& column, const store::Value& value) {
    if (value.type == store::ValueType::text) return std::string(cut_utf8(value.text, shown_key_bytes_max));
    if (value.type == store::ValueType::blob) return "...";
    if (value.type == store::ValueType::real) {
        std::string number;
        append_json_real(number, value.real);
        return number;
    }
    return column.type == record::ColumnType::timestamp ? record::format_rfc3339(value.integer) : concat(value.integer);
}

// The keys of one batch.
class NewKeys {
  public:
    NewKeys(const record::StreamPtr& table, std::string_view advice) : table_(table), advice_(advice) {
        CHECK(table_->is_table());
    }

    Status add(const Context& context, const std::string& lines) {
        const DecodedRows decoded = TRY(decode_rows(context, table_, lines));
        for (const std::vector<query::OwnedValue>& row : decoded.rows) {
            const std::string key = packed_key(*table_, borrowed_row(row));
            if (!keys_.insert(key).second) return refuse(key, "is in two of the new rows");
        }
        return {};
    }

    // A key whose row the transaction has deleted is free, whatever the table has.
    Status check_held(const Context& context, const HeldRows& earlier) {
        const query::OwnedRows held =
            TRY(last_held_rows(context, table_, earlier, PackedKeys(keys_.begin(), keys_.end())));
        for (const std::vector<query::OwnedValue>& row : held) {
            const std::string key = packed_key(*table_, borrowed_row(row));
            if (keys_.erase(key) > 0 && row.back().integer == 0) return refuse(key, "already exists");
        }
        return {};
    }

    // Returns an index at which the table had none of the keys.
    Result<LogIndex> check_stored(const Run& run) const {
        const LogIndex read_at = TRY(begin_reading(run));
        query::TableRows brought{brought_table, {}, {}};
        std::vector<std::string> names;
        for (const int place : table_->primary_key) {
            const record::Column& column = table_->schema.columns[static_cast<std::size_t>(place)];
            brought.columns.emplace_back(column.name, brought_type(column));
            names.push_back("k." + sql::quoted_name(column.name));
        }
        for (const std::string& key : keys_) {
            WireReader in(key);
            for (query::OwnedValue& value : brought.rows.emplace_back(names.size()))
                value = query::own(unpack_value(in));
        }
        const auto take = [this](const std::vector<store::Value>& row) -> Status {
            std::string key;
            for (const store::Value& value : row)
                pack_value(key, value);
            return refuse(key, "already exists");
        };
        RowTaker rows(take, [&run] { return !run.context.stopping; });
        auth::Caller reader = run.caller;  // it may only be allowed to write
        reader.streams = {};
        reader.meter = nullptr;
        TRY(read_table({run.context, reader, run.request, rows}, read_at,
                       concat("SELECT ", join_with(names, ", "), " FROM ", brought_table, " AS k CROSS JOIN ",
                              sql::quoted_name(table_->name), " AS t WHERE ", same_key(*table_, "t", "k"), " LIMIT 1"),
                       &brought, rows));
        return read_at;
    }

    const std::unordered_set<std::string>& keys() const { return keys_; }

  private:
    Error refuse(std::string_view key, std::string_view why) const {
        std::vector<std::string> names, values;
        WireReader in(key);
        for (const int place : table_->primary_key) {
            const record::Column& column = table_->schema.columns[static_cast<std::size_t>(place)];
            names.push_back(sql::quoted_if_needed(column.name));
            values.push_back(shown_key_value(column, unpack_value(in)));
        }
        return with_reason(Reason::repeated_key,
                           make_error(Errc::already_exists, "duplicate key value violates unique constraint \"",
                                      table_->name, "_pkey\": key (", join_with(names, ", "), ")=(",
                                      join_with(values, ", "), ") ", why, ". ", advice_));
    }

    const record::StreamPtr& table_;
    const std::string_view advice_;
    std::unordered_set<std::string> keys_;  // from packed_key()
};

Result<replica::IngestOutcome> send_new_rows(const Run& run, const record::StreamPtr& table, const std::string& lines,
                                             std::string_view advice) {
    NewKeys keys(table, advice);
    TRY(keys.add(run.context, lines));
    for (int attempt = 0;; ++attempt) {  // wait_to_retry() ends it
        const LogIndex read_at = TRY(keys.check_stored(run));
        replica::IngestOutcome outcome = run.context.replace_rows(table, lines, {read_at, false, {}});
        if (!outcome.is_outdated) return outcome;
        TRY(wait_to_retry(run, *table, outcome.applied_index, attempt));
    }
}

}  // namespace

replica::IngestOutcome insert_new_rows(const Run& run, const record::StreamPtr& table, const std::string& lines,
                                       std::string_view advice) {
    const Request request = request_for_keys(run);
    auto outcome = send_new_rows({run.context, run.caller, request, run.sink}, table, lines, advice);
    return outcome ? std::move(outcome).value() : replica::outcome_of(table->id.shard, outcome.error());
}

Result<HeldRows> hold_new_rows(const Run& run, const record::StreamPtr& table, std::string lines,
                               std::string_view advice) {
    NewKeys keys(table, advice);
    TRY(keys.add(run.context, lines));
    HeldRows rows{.stream = table->name, .id = table->id, .count = std::ssize(keys.keys()), .version = table->version};
    if (const HeldRows* earlier = run.request.earlier; earlier != nullptr && earlier->id == table->id)
        TRY(keys.check_held(run.context, *earlier));
    const Request request = request_for_keys(run);
    rows.read_at = TRY(keys.check_stored({run.context, run.caller, request, run.sink}));
    for (const std::string& key : keys.keys())
        add_seen(run.context, rows.seen, key, {});
    rows.lines = std::move(lines);
    return rows;
}

}  // namespace weir::statement
