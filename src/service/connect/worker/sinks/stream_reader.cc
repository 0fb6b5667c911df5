// Reads a stream for a sink. The journal gives the order, the segments the records.
#include "adapters/record_lines.h"
#include "adapters/values.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/detail/lossless.h"
#include "connect/worker/sinks/readers.h"
#include "connect/worker/sinks/sink_columns.h"
#include "definitions/tables.h"
#include "log/partition.h"
#include "query/events.h"
#include "query/log_snapshot.h"
#include "query/partition_reads.h"
#include "record/batch.h"
#include "record/columns.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/registered_schemas.h"
#include "record/schema.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/statement.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

using query::Cursor;
using query::EventQuery;

// The digits of a stream's DECIMAL and TIMESTAMP(6) columns. Those from version 0.3 hold a double and milliseconds, so
// the events are read a second time, with these columns as JSON.
class ExactValues {
  public:
    // `schema` outlives it.
    explicit ExactValues(const record::Schema& schema) : schema_(schema) {
        as_json_.on_error = schema.on_error;
        as_json_.registered = schema.registered;
        for (std::size_t c = 0; c < schema.columns.size(); c++) {
            const record::Column& column = schema.columns[c];
            if (!column.loses_digits()) continue;
            columns_.push_back(c);
            record::Column& token = as_json_.columns.emplace_back();
            const bool is_member = column.source == record::ColumnSource::value;
            token.type = is_member ? record::ColumnType::json : record::ColumnType::text;
            if (column.source == record::ColumnSource::timestamp) token.type = column.type;
            token.path = column.path;
            token.further_paths = column.further_paths;
            token.earlier_paths = column.earlier_paths;
            token.source = column.source;
            token.header = column.header;
        }
    }

    void clear() { tokens_.reset(as_json_); }
    void add(const record::StoredEvent& event) {
        if (!columns_.empty()) decoder_.decode_stored(as_json_, event, tokens_);
    }

    // Replaces the cells of the rows that were added by text, as adapters::Column says.
    void finish(Rows& rows) const {
        for (std::size_t c = 0; c < schema_.columns.size(); c++) {
            const record::Column& column = schema_.columns[c];
            for (std::size_t r = 0; column.is_held() && r < rows.rows.size(); r++) {
                store::Value& cell = rows.cells[r * schema_.columns.size() + c];
                if (cell.type == store::ValueType::null) continue;
                cell = store::Value::of(
                    rows.keep(column.is_exact() ? record::shown_decimal(cell.text, {column.precision, column.scale})
                                                : record::format_microseconds(cell.integer)));
            }
        }
        for (std::size_t r = 0; r < rows.rows.size(); r++) {
            for (std::size_t t = 0; t < columns_.size(); t++) {
                store::Value& cell = rows.cells[r * schema_.columns.size() + columns_[t]];
                const bool has_token =
                    record::is_sliced(as_json_.columns[t].type) && tokens_.columns[t].present[r] != 0;
                const std::string_view token = has_token ? tokens_.text(t, r) : "";
                if (cell.type == store::ValueType::real) {
                    const record::NumberFormat format = schema_.columns[columns_[t]].number_format;
                    cell = store::Value::of(rows.keep(record::digits_of(token, format, cell.real)));
                } else if (cell.type == store::ValueType::integer && record::is_calendar_time(cell.integer)) {
                    const std::int64_t us = record::microseconds_of(token, cell.integer);
                    if (us % 1000 != 0) cell = store::Value::of(rows.keep(record::format_microseconds(us)));
                }
            }
        }
    }

  private:
    const record::Schema& schema_;
    std::vector<std::size_t> columns_;  // of schema_, for each of as_json_
    record::Schema as_json_;
    record::JsonDecoder decoder_;
    record::ColumnBatch tokens_;
};

class StreamReader final : public RowReader {
  public:
    StreamReader(Job& job, const adapters::Traits& traits)
        : job_(job),
          traits_(traits),
          reads_columns_(traits.reads_columns),
          reads_events_(traits.reads_events || job.definition.said.is_lossless) {}

    Status open() {
        stream_ = TRY(job_.in_snapshot([this] { return job_.stream(); }));
        TRY(check_lossless_stream(job_.definition, stream_.get()));
        events_ = TRY(query::EventReader::open(*job_.disk, job_.shard_dir));
        const record::Schema& schema = stream_->schema;
        std::string origin;
        if (stream_->is_derived) {
            const sql::CreateStream create = TRY(sql::parse_as<sql::CreateStream>(stream_->statement));
            is_of_changes_ = create.query && create.query->is_changes;
            origin = create.origin;
        }
        for (const record::Column& column : schema.columns) {
            adapters::Column& added = relation_.columns.emplace_back(
                column_of(job_, column.name,
                          column.is_held() ? column.declared_type() : std::string(record::type_name(column.type))));
            if (!column.is_held()) {
                added.subtype = column.subtype;
                added.precision = column.precision;
                added.scale = column.scale;
            }
            if (column.source == record::ColumnSource::value) added.path = column.path;
            added.further_paths = column.further_paths;
        }
        use_sink_names(job_, *stream_, relation_.columns);
        mark_local_times(job_, *stream_, origin, relation_.columns);
        for (const std::string& name : job_.definition.said.key) {
            const auto column = std::ranges::find(relation_.columns, name, &adapters::Column::name);
            if (column == relation_.columns.end())
                return make_error(Errc::unsupported, "the stream no longer has the column ", name,
                                  " of the sink's KEY");
            relation_.key.push_back(static_cast<std::size_t>(column - relation_.columns.begin()));
        }
        if (reads_columns_) TRY(check_column_types(job_, traits_, *stream_, relation_.columns));
        if (adds_record_columns()) {
            const auto [value, key, headers] = adapters::record_column_names;
            relation_.columns.push_back({value, adapters::Type::blob});
            relation_.columns.push_back({key, adapters::Type::blob});
            relation_.columns.push_back({headers, adapters::Type::json});
        }
        exact_.emplace(schema);
        if (schema.time_column() >= 0) relation_.time_column = static_cast<std::size_t>(schema.event_time);
        next_.shard_dir = job_.shard_dir;
        next_.stream = stream_->id;
        next_.from = EventQuery::From::cursor;
        return {};
    }

    const adapters::Relation& relation() const override { return relation_; }

    Result<adapters::Position> start() override {
        using From = sql::ChangeConnector::From;
        const Definition& definition = job_.definition;
        EventQuery first = next_;
        first.cursor = {stream_->id.shard, LogIndex(definition.index + 1), 0, definition.log};
        first.limit = 1;
        first.append_time_ms = definition.said.from == From::time ? definition.said.from_ms : INT64_MIN;
        // The target has the earlier events under their old offsets, so they must not count as missing.
        const LogIndex rebuilt = TRY(snapshot()).journal.restarted_at;
        if (job_.progress.start && definition.index < rebuilt.value) {
            first.cursor.index = rebuilt;
            return adapters::Position{first.cursor.text(), TRY(count_before(first.cursor))};
        }
        if (const auto resumed = adapters::Position::parse(definition.resumed_at)) {
            first.cursor = TRY(Cursor::parse(resumed->cursor));
            first.append_time_ms = INT64_MIN;
            // The first run keeps the lower count, so that its read reports the events that have expired since.
            if (!job_.progress.start)
                return adapters::Position{resumed->cursor, std::min(resumed->passed, TRY(count_before(first.cursor)))};
        } else if (definition.said.from != From::now) {
            first.from =
                definition.said.from == From::time ? EventQuery::From::append_time : EventQuery::From::beginning;
        }
        query::EventPlan plan = TRY(events_->plan(first));
        // A walk may end before it reaches the time.
        while (plan.batches.empty() && !plan.page.at_end) {
            first.from = EventQuery::From::cursor;
            first.cursor = plan.page.next;
            first.at = plan.page.at;
            first.limit = UINT32_MAX;
            plan = TRY(events_->plan(first));
            std::erase_if(plan.batches, [&](const query::PlannedBatch& batch) {
                return batch.append_time_ms < first.append_time_ms;
            });
        }
        Cursor cursor = plan.page.next;
        if (!plan.batches.empty()) cursor = {cursor.shard, plan.batches[0].index, plan.batches[0].ordinal, cursor.log};
        return adapters::Position{cursor.text(), TRY(count_before(cursor))};
    }

    // A target that was ahead of the restored moment has all events that the two logs share.
    Result<adapters::Position> continuation(const adapters::Position& stored,
                                            const adapters::Position& logged) override {
        const Definition& definition = job_.definition;
        Cursor cursor = TRY(Cursor::parse(stored.cursor));
        if (cursor.log == definition.log) return stored;
        const auto end = definition.log_ends.find(cursor.log);
        if (end == definition.log_ends.end()) return logged;  // another restored copy has written there
        if (cursor.index.value <= end->second) return stored;
        EventQuery first = next_;
        first.cursor = cursor = {cursor.shard, LogIndex(end->second + 1), 0, definition.log};
        first.limit = 1;
        // The count would hide events that have expired since. From the logged position, the read reports them.
        if (TRY(events_->plan(first)).page.skipped.any()) return logged;
        adapters::Position position = stored;
        position.cursor = cursor.text();
        position.passed = TRY(count_before(cursor));
        return position;
    }

    Status seek(const adapters::Position& position) override {
        next_.cursor = TRY(Cursor::parse(position.cursor));
        next_.cursor.log = job_.definition.log;
        next_.at = {};
        passed_ = position.passed;
        counted_in_.reset();
        passed_twice_ = 0;
        return {};
    }

    Status read(std::size_t rows_max, std::size_t bytes_max, Rows& out) override {
        out.clear();
        cursors_.clear();
        columns_.reset(stream_->schema);
        exact_->clear();
        unread_payloads_.clear();
        const std::int64_t until = stop_ > passed_ ? stop_ : INT64_MAX;
        while (!out.is_last && out.rows.size() < rows_max && out.bytes < bytes_max && passed_ < until) {
            // A plan counts offsets, so among gaps it takes more of them.
            const auto wanted =
                static_cast<std::int64_t>(out.gap_ends.empty() ? rows_max - out.rows.size() : UINT32_MAX);
            next_.limit = static_cast<std::uint32_t>(std::min(wanted, until - passed_));
            const auto plan = events_->plan(next_);
            const query::LogSnapshot log = TRY(snapshot());  // first, because it knows why a stream is gone
            if (!plan) return plan.error();
            const bool is_rebuilt = passed_ < log.journal.restart_offsets && !plan.value().page.skipped.any();
            if (is_rebuilt) TRY(move_between_entries(log));
            if (is_rebuilt || (passed_ == 0 && plan.value().page.skipped.events == 0 && TRY(begins_above_zero(log)))) {
                passed_ = TRY(count_before(next_.cursor));
                continue;
            }
            // A SKIP applies only to the first read, which may not reach the lost events. So look for them now.
            if ((plan.value().page.skipped.any() || may_skip_missed()) && TRY(check_missed())) continue;
            if (!TRY(count_again(log))) TRY(read_planned(plan.value(), log, rows_max, bytes_max, out));
        }
        out.end = {next_.cursor.text(), passed_};
        if (reads_columns_) add_cells(out);
        if (adds_record_columns()) TRY(add_record_cells(out));
        for (std::size_t at = 0; reads_columns_ && !relation_.key.empty() && at < out.rows.size(); at++) {
            text_.clear();
            adapters::append_json_object(text_, relation_, relation_.key, out.rows[at].values);
            out.rows[at].key = out.keep(text_);
            // A tombstone without a key deletes nothing. The target refuses it, as it does any event without one.
            for (const std::size_t c : relation_.key)
                if (out.rows[at].values[c].type == store::ValueType::null) out.rows[at].is_deleted = false;
        }
        return {};
    }

    void stop_at(std::int64_t passed) override { stop_ = passed; }
    std::string cursor_after(std::size_t row) const override { return cursors_.at(row).text(); }

    Result<std::vector<std::int64_t>> offsets_at(const adapters::Position& position) override {
        return offsets_from(TRY(Cursor::parse(position.cursor)));
    }

    Result<adapters::Position> past_entry(const adapters::Position& position, LogIndex entry) override {
        Cursor cursor = TRY(Cursor::parse(position.cursor));
        if (cursor.index > entry) return position;
        TRY(job_.ask(message::Settle{}));  // or the count could lack the last events
        cursor = {cursor.shard, LogIndex(entry.value + 1), 0, job_.definition.log};
        adapters::Position later = position;
        later.cursor = cursor.text();
        later.passed = TRY(count_before(cursor));
        return later;
    }

  private:
    bool adds_record_columns() const { return reads_columns_ && job_.definition.said.is_lossless; }
    bool may_skip_missed() const {
        return job_.definition.said.is_lossless && job_.definition.skip_revision > job_.progress.skip_revision;
    }

    Result<query::LogSnapshot> snapshot() {
        return job_.in_snapshot([this]() -> Result<query::LogSnapshot> {
            if (TRY(job_.stream())->version != stream_->version)
                return Error{Errc::recovering, "the stream was altered"};
            return query::read_log_snapshot(*job_.tables, stream_->id);
        });
    }

    // All offsets before the first one that retention has left from `cursor` on.
    Result<std::int64_t> count_before(const Cursor& cursor) {
        const std::vector<std::int64_t> offsets = TRY(offsets_from(cursor));
        return std::accumulate(offsets.begin(), offsets.end(), std::int64_t{0});
    }

    Result<std::vector<std::int64_t>> offsets_from(const Cursor& cursor) {
        const query::LogSnapshot before = TRY(snapshot());
        std::map<PartitionNo, std::int64_t> next_offsets;
        EventQuery walk = next_;
        walk.cursor = cursor;
        walk.at = {};
        walk.limit = UINT32_MAX;
        for (bool is_at_end = false; !is_at_end && next_offsets.size() < before.bounds.size();) {
            const query::EventPlan plan = TRY(events_->plan(walk));
            for (const query::PlannedBatch& batch : plan.batches)
                next_offsets.try_emplace(batch.partition, batch.from_offset);
            walk.cursor = plan.page.next;
            walk.at = plan.page.at;
            is_at_end = plan.page.at_end;
        }
        std::vector<std::int64_t> offsets;
        for (const auto& [partition, bound] : before.bounds) {
            offsets.resize(static_cast<std::size_t>(partition));
            offsets.push_back(next_offsets.try_emplace(partition, bound.end_offset).first->second);
        }
        return offsets;
    }

    // Thinning merges entries without events (log/rewrite.h), so a cursor among them moves, and `passed_` must not.
    // True: the plan may be older than this count.
    Result<bool> count_again(const query::LogSnapshot& log) {
        const log::JournalState& journal = log.journal;
        const std::uint64_t generation = journal.files.empty() ? 0 : journal.files.front().generation;
        if (std::exchange(counted_in_, generation) == generation || next_.cursor.index > journal.sealed_through)
            return false;
        if (has_start_above_zero(log)) TRY(check_missed());
        const std::int64_t before = TRY(count_before(next_.cursor));
        passed_twice_ = std::max<std::int64_t>(passed_ - before, 0);
        passed_ = std::max(passed_, before);
        return true;
    }

    // After a REBUILD, each entry has its new events, so a cursor between two entries still has its meaning.
    Status move_between_entries(const query::LogSnapshot& log) {
        // Each partition has skipped one offset, so this sink had all the old events.
        if (next_.cursor.ordinal > 0 && passed_ == log.journal.restart_offsets - std::ssize(log.bounds))
            next_.cursor = {next_.cursor.shard, LogIndex(next_.cursor.index.value + 1), 0, next_.cursor.log};
        if (next_.cursor.ordinal == 0 && stop_ <= passed_) return {};
        return with_reason(Reason::position_lost,
                           make_error(Errc::unsupported,
                                      "the stream was rebuilt while the sink was in the middle of a batch. Look at the "
                                      "target's last events, and then use RESUME SINK ",
                                      sql::quoted_if_needed(job_.definition.said.name), " FROM a time or FROM NOW"));
    }

    // A mirror gives an empty stream Kafka's first offsets. Those before them are no loss.
    Result<bool> begins_above_zero(const query::LogSnapshot& log) {
        if (!has_start_above_zero(log)) return false;
        bool has_all = false;
        TRY(job_.in_snapshot([&] {
            return job_.tables->query_internal(
                apply::nothing_expired_query,
                [&has_all](const std::vector<store::Value>& row) { has_all = row[0].integer == 1; },
                {store::Value::of(static_cast<std::int64_t>(stream_->id.packed()))});
        }));
        return has_all;
    }

    static bool has_start_above_zero(const query::LogSnapshot& log) {
        return std::ranges::any_of(log.bounds, [](const auto& one) { return one.second.start_offset > 0; });
    }

    // Fails if events were removed before the sink read them. Returns true if a SKIP has moved `passed_` past them.
    Result<bool> check_missed() {
        const std::int64_t missed = TRY(count_before(next_.cursor)) - passed_;
        if (missed <= 0) return false;
        if (job_.definition.said.is_lossless) {
            const std::string loss =
                concat("the stream has lost ", people_count_of(missed, "event"), " that the sink had not written");
            if (!may_skip_missed())
                return with_reason(Reason::position_lost,
                                   make_error(Errc::unsupported, loss, ". To go on with the next event: RESUME SINK ",
                                              sql::quoted_if_needed(job_.definition.said.name), " SKIP"));
            TRY(job_.refuse({0, -1, 0, "", loss}, true));
            passed_ += missed;
            return true;
        }
        return with_reason(
            Reason::position_lost,
            make_error(
                Errc::unsupported, people_count_of(missed, "event"),
                " expired before the sink could write them. To go on with what the stream still has: RESUME SINK ",
                job_.definition.said.name, " FROM BEGINNING"));
    }

    Status read_planned(const query::EventPlan& plan, const query::LogSnapshot& log, std::size_t rows_max,
                        std::size_t bytes_max, Rows& out) {
        std::map<PartitionNo, std::int64_t> ends;
        for (const query::PlannedBatch& batch : plan.batches)
            ends[batch.partition] = batch.to_offset;
        std::map<PartitionNo, query::PartitionRecords> open;
        for (const query::PlannedBatch& batch : plan.batches) {
            const auto [partition, is_new] = open.try_emplace(batch.partition);
            if (is_new) {
                const log::ReadRange range{.from_offset = batch.from_offset,
                                           .to_offset = ends[batch.partition],
                                           .block_bytes = 256 * limits::kib};
                partition->second = TRY(query::PartitionRecords::open(
                    *job_.disk, apply::partition_dir(job_.shard_dir, stream_->id, batch.partition),
                    log.bounds.at(batch.partition), range));
            }
            if (out.rows.empty()) out.arrived_ms = batch.append_time_ms;
            next_.at = batch.at;
            next_.cursor.index = batch.index;
            next_.cursor.ordinal = batch.ordinal;
            for (std::int64_t offset = batch.from_offset; offset < batch.to_offset; offset++) {
                if (out.bytes >= bytes_max || out.rows.size() >= rows_max) return {};
                const record::Record* const event = TRY(partition->second.first_in(offset, batch.to_offset));
                const std::int64_t found = event == nullptr ? batch.to_offset : event->offset;
                if (found > offset) pass_gap(log.gaps_of(batch.partition), batch.partition, {offset, found}, out);
                if (event == nullptr) break;
                offset = found;
                next_.cursor.ordinal++;
                ++passed_;
                if (!job_.definition.said.key.empty() && record::is_of_empty_message(*event)) continue;
                add_row(*event, batch.partition, out);
                out.rows.back().arrived_ms = batch.append_time_ms;
                cursors_.push_back(next_.cursor);
                out.passed.push_back(passed_);
            }
        }
        next_.cursor = plan.page.next;
        next_.at = plan.page.at;
        out.is_last = plan.page.at_end;
        return {};
    }

    // A sink that began after a compaction has never seen what that removed, so it needs none of its tombstones.
    void pass_gap(const query::Gaps& gaps, PartitionNo partition, log::OffsetRange gap, Rows& out) {
        next_.cursor.ordinal += static_cast<std::uint32_t>(gap.to - gap.from);
        const std::int64_t counted = std::min(passed_twice_, gap.to - gap.from);
        passed_twice_ -= counted;
        passed_ += gap.to - gap.from - counted;
        out.gap_ends[partition] = gap.to;
        if (gap.from < gaps.tombstones_below && job_.definition.index < gaps.tombstones_index.value)
            out.may_lack_tombstones = true;
    }

    void add_row(const record::Record& event, PartitionNo partition, Rows& out) {
        adapters::Row& row = out.rows.emplace_back();
        row.partition = partition;
        row.offset = event.offset;
        row.time_ms = event.timestamp_ms;
        row.is_deleted = !event.has_value && job_.definition.follows_tombstones();
        if (event.has_key) row.key = out.keep(event.key);
        out.bytes += event.value.size() + event.key.size() + event.headers.size();
        if (reads_columns_) {
            const std::size_t before = columns_.bytes.size();
            decoder_.decode_stored(stream_->schema, record::stored_event(event, partition), columns_);
            exact_->add(record::stored_event(event, partition));
            // Avro and Protobuf can be much larger as JSON.
            if (stream_->schema.registered) out.bytes += columns_.bytes.size() - before;
            if (event.has_value && stream_->schema.keeps_all()) keep_unread_payload(event.value, out);
        }
        if (!reads_events_) return;
        if (event.has_value) row.value = out.keep(event.value);
        row.headers = out.keep(event.headers);
        row.json = row.value ? as_json(row, *row.value, out) : "null";
        // A target that gets only JSON must learn which row is gone. The key is an object.
        if (!row.value && is_of_changes_ && event.key.ends_with('}'))
            row.json = out.keep(
                concat(event.key.substr(0, event.key.size() - 1), event.key == "{}" ? "" : ",", "\"_deleted\":true}"));
    }

    // A column for the whole value is null if that is no JSON. In the target, it would look like a tombstone.
    void keep_unread_payload(std::string_view value, Rows& out) {
        const std::vector<record::Column>& columns = stream_->schema.columns;
        const std::size_t row = out.rows.size() - 1;
        for (std::size_t c = 0; c < columns.size(); c++) {
            const record::Column& column = columns[c];
            const bool is_payload = column.source == record::ColumnSource::value && column.path.empty() &&
                                    column.type == record::ColumnType::json && !column.is_untyped;
            if (is_payload && columns_.columns[c].present[row] == 0)
                unread_payloads_[row * columns.size() + c] = as_json(out.rows[row], out.keep(value), out);
        }
    }

    // A Kafka client may have sent any bytes.
    std::string_view as_json(const adapters::Row& row, std::string_view value, Rows& out) {
        const record::Schema& schema = stream_->schema;
        if (schema.registered && record::has_schema_id(value) &&
            schema.registered->to_json(value, row.partition, row.offset, text_)) {
            out.bytes += text_.size();
            value = out.keep(text_);
        }
        if ((schema.keeps_all() || schema.registered) && !(record::is_utf8(value) && record::is_json(value))) {
            if (!record::is_utf8(value)) return out.keep(R"({"base64":")" + to_base64(value) + "\"}");
            text_.clear();
            record::append_json_string(value, text_);
            return out.keep(text_);
        }
        if (value.find('\n') == std::string_view::npos && value.find('\r') == std::string_view::npos) return value;
        text_ = value;
        std::ranges::replace_if(
            text_, [](char c) { return c == '\n' || c == '\r'; }, ' ');
        return out.keep(text_);
    }

    void add_cells(Rows& out) const {
        const std::vector<record::Column>& columns = stream_->schema.columns;
        out.cells.resize(out.rows.size() * columns.size());
        for (std::size_t c = 0; c < columns.size(); c++) {
            const record::ColumnData& column = columns_.columns[c];
            const record::ColumnType type = columns[c].type;
            for (std::size_t row = 0; row < out.rows.size(); row++) {
                if (column.present[row] == 0) continue;
                out.cells[row * columns.size() + c] =
                    type == record::ColumnType::blob   ? store::Value::of_blob(columns_.text(c, row))
                    : record::is_sliced(type)          ? store::Value::of(columns_.text(c, row))
                    : type == record::ColumnType::real ? store::Value::of(columns_.real(c, row))
                                                       : store::Value::of(column.number[row]);
            }
        }
        for (const auto& [cell, json] : unread_payloads_)
            out.cells[cell] = store::Value::of(json);
        out.point_rows_at_cells();
        exact_->finish(out);
    }

    Status add_record_cells(Rows& out) {
        const auto bytes = [](std::optional<std::string_view> part) {
            return part ? store::Value::of_blob(*part) : store::Value();
        };
        std::vector<store::Value> cells;
        cells.reserve(out.rows.size() * relation_.columns.size());
        for (const adapters::Row& row : out.rows) {
            text_.clear();
            TRY(adapters::append_record_headers(text_, row.headers));
            cells.insert(cells.end(), row.values, row.values + stream_->schema.columns.size());
            cells.insert(cells.end(), {bytes(row.value), bytes(row.key), store::Value::of(out.keep(text_))});
        }
        out.cells = std::move(cells);
        out.point_rows_at_cells();
        return {};
    }

    Job& job_;
    const adapters::Traits traits_;
    const bool reads_columns_, reads_events_;
    bool is_of_changes_ = false;  // the stream is AS CHANGES OF
    record::StreamPtr stream_;
    adapters::Relation relation_;
    std::unique_ptr<query::EventReader> events_;
    EventQuery next_;
    std::int64_t passed_ = 0;  // offsets before next_
    std::int64_t stop_ = 0;
    std::int64_t passed_twice_ = 0;            // gaps after next_ that passed_ has already
    std::optional<std::uint64_t> counted_in_;  // this generation of the journal
    record::JsonDecoder decoder_;
    std::optional<ExactValues> exact_;
    // Of the last read.
    record::ColumnBatch columns_;
    std::map<std::size_t, std::string_view> unread_payloads_;  // by cell
    std::vector<Cursor> cursors_;
    std::string text_;
};

}  // namespace

Result<std::unique_ptr<RowReader>> open_stream_reader(Job& job, const adapters::Traits& traits) {
    auto reader = std::make_unique<StreamReader>(job, traits);
    TRY(reader->open());
    return std::unique_ptr<RowReader>(std::move(reader));
}

}  // namespace weir::connect
