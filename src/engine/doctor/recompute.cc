#include "doctor/recompute.h"

#include "base/limits.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "doctor/detail/replay.h"
#include "durable/lost_offsets.h"
#include "flow/ticks.h"
#include "log/journal.h"
#include "log/partition.h"
#include "planner/event_rules.h"
#include "planner/replace_view.h"
#include "planner/view_plan.h"
#include "record/batch.h"
#include "record/exact_number.h"
#include "record/time.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"
#include "stream/aggregation.h"
#include "stream/state_store.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

using store::Value;
using store::ValueType;

constexpr std::uint64_t state_map_bytes = 64ull << 30;  // reserved, not used
constexpr std::uint64_t spill_dirty_bytes = 64ull << 20;
constexpr std::uint64_t rows_a_commit = 100'000;
constexpr std::int64_t groups_a_step = 100'000;  // that the operator is asked to update at once
constexpr std::size_t shown_bytes_max = 60;

bool same(const Value& a, const Value& b) {
    return a.type == b.type && a.integer == b.integer && a.text == b.text &&
           std::bit_cast<std::uint64_t>(a.real) == std::bit_cast<std::uint64_t>(b.real);
}

std::string shown(const Value& value, bool is_time) {
    switch (value.type) {
        case ValueType::null:
            return "NULL";
        case ValueType::integer:
            return is_time ? record::format_rfc3339(value.integer) : std::to_string(value.integer);
        case ValueType::real: {
            std::array<char, 40> text{};
            std::snprintf(text.data(), text.size(), "%.17g", value.real);
            return text.data();
        }
        case ValueType::text:
            if (const auto number = record::ExactNumber::of_held(value.text)) return number->digits();
            return concat("'", value.text.substr(0, shown_bytes_max), "'");
        case ValueType::blob:
            return concat(value.text.size(), " bytes");
    }
    return "";
}

// How many of them differ, and what the first one has.
struct BesideRows {
    const char* noun;
    std::uint64_t count = 0;
    std::string first = {};

    void note(const std::string& where, const std::string& what) {
        if (count++ == 0) first = where + ": " + what;
    }
    void tell(std::vector<std::string>& beside) const {
        if (count == 0) return;
        beside.push_back(concat(count, " ", noun, count == 1 ? " differs" : "s differ", " from the events: ", first,
                                count > 1 ? "; ..." : ""));
    }
};

class Recompute {
  public:
    Recompute(os::Disk& disk, store::Database& view_db, const RecomputeInput& input)
        : disk_(disk), view_db_(view_db), input_(input) {}

    Result<RecomputedView> run() {
        TRY(plan());
        if (!found_.why_not.empty()) return std::move(found_);
        state_ = TRY(stream::open_lmdb(input_.spill_dir + "/state", state_map_bytes));
        plan_.aggregation.drafts = &drafts_.emplace(*state_);
        if (recorded_.flow.rows) return recompute_rows(disk_, view_db_, input_, recorded_.flow, *drafts_);
        if (recorded_.own != nullptr) return recompute_derived(disk_, view_db_, input_, recorded_, *drafts_);
        found_.why_not = replay_.emplace(disk_, input_, *drafts_).missing(recorded_.flow.tables);
        if (found_.why_not.empty()) found_.why_not = removed_since(input_.stream, input_.view);
        if (!found_.why_not.empty()) return std::move(found_);
        TRY(replay_->open(recorded_.flow));
        op_ = TRY(stream::open_aggregation(recorded_.flow.joins.schema, plan_.aggregation, *drafts_, "o"));
        rows_ = TRY(store::Database::open(input_.spill_dir + "/rows.db", {}));
        for (const char* table : {"due", "held"})
            TRY(rows_->exec(concat("CREATE TABLE ", table, rows_columns_ddl(plan_.columns))));
        find_late_ =
            TRY(view_db_.prepare("SELECT event_time, raw FROM " + store::quote_name(late_table(input_.view_id)) +
                                 " WHERE partition = ?1 AND \"offset\" = ?2 AND window_start = ?3"));
        TRY(rows_->begin());
        if (plan_.aggregation.always_has_row) op_->release_rows();  // as when the view went live
        TRY(feed_all());
        if (!found_.why_not.empty()) return std::move(found_);
        TRY(take_rows("due"));
        op_->release_rows();
        TRY(take_rows("held"));
        const std::string kept_from = stream::row_key_from(op_->removed_before_ms());  // by KEEP
        for (const char* table : {"due", "held"})
            TRY(rows_->run(concat("DELETE FROM ", table, " WHERE _k < ?1"), Value::of_blob(kept_from)));
        TRY(rows_->commit(false));
        TRY(compare());
        if (!is_cut()) TRY(compare_beside());
        return std::move(found_);
    }

  private:
    bool is_cut() const {
        return std::ranges::any_of(input_.stream.partitions,
                                   [this](const auto& p) { return has_lost_start(input_.stream, p); });
    }

    Status plan() {
        recorded_ = TRY(recorded_plan(
            input_.view_id, input_.view,
            input_.streams != nullptr ? *input_.streams : StreamRecords{{input_.view.stream, input_.stream}},
            input_.views != nullptr ? *input_.views : ViewRecords(), &view_db_));
        if (recorded_.own == nullptr && !recorded_.flow.rows) schema_ = recorded_.flow.inputs[0]->schema;
        plan_ = recorded_.flow.view;
        // A view.db of version 0.2 does not have the table.
        const auto erased =
            view_db_.prepare(concat("SELECT 1 FROM _erased_rows WHERE view = ", input_.view_id.packed()));
        if (!input_.view.state.is_live()) {
            found_.why_not = "it is " + input_.view.state.text();
        } else if (recorded_.flow.queried) {
            found_.why_not = "it has REFRESH EVERY, so its rows are those of an earlier moment";
        } else if (erased && TRY(erased.value()->step())) {
            found_.why_not = "DELETE has removed some of its rows";
        } else if (input_.view.history.counts.retried > 0) {
            found_.why_not = "it has joined events after their arrival";
        } else if (input_.view.history.has_kept_rows()) {
            found_.why_not = "KEEP HISTORY has kept rows of events that are gone";
        } else if (input_.view.history.has_inherited_flush) {
            found_.why_not = "it keeps the windows that FLUSH closed in the view that it replaced or restored";
        } else if (plan_.revision > 0) {
            found_.why_not = "ALTER has changed its columns in place";
        } else if (recorded_.flow.rows) {
            return {};
        } else if (!recorded_.flow.followed.empty()) {
            found_.why_not = recorded_.flow.inputs.empty()
                                 ? "it has the changes of rows, whose earlier values are not kept"
                                 : "it joins a view, whose earlier rows are not kept";
        } else if (recorded_.from_now) {
            found_.why_not = "it was created FROM NOW, in the middle of the log";
        } else if (input_.stream.version > 1 && !input_.view.has_one_delay && recorded_.own == nullptr) {
            found_.why_not =
                "its stream was altered: the DELAY that applied to each event, a type or a path is unknown";
        } else if (input_.view.history.was_replaced && recorded_.own == nullptr) {
            found_.why_not = "a column that it reads has got a wider type or another path";
        }
        arrivals_.last_ms.assign(input_.stream.partitions.size(), INT64_MIN);
        arrivals_.leaps = input_.leaps;
        return {};
    }

    Status feed_all() {
        const auto journal = TRY(log::JournalReader::open(
            disk_, stream_dir(input_.shard_dir, input_.view.stream) + "/journal", input_.stream.journal, LogIndex(0)));
        bool is_first = true;
        LogIndex index;  // that is being fed
        for (;;) {
            // Without TRY: g++ 12 takes the moved optional for uninitialised.
            auto next = journal->next();
            if (!next) return std::move(next).error();
            const std::optional<log::JournalRecord>& record = next.value();
            if (!record || record->index != index)  // as apply does after each entry
                if (const auto had = op_->fit(); !had) found_.why_not = had.error().detail;
            // The journal is empty once all events have expired, and then any row may be of removed events.
            if (!record && is_first && is_cut()) cut_append_ms_ = INT64_MAX;
            if (!record || !found_.why_not.empty()) return {};
            index = record->index;
            // What the journal itself no longer has was appended before.
            if (std::exchange(is_first, false) && is_cut()) cut_append_ms_ = record->append_time_ms;
            TRY(replay_->advance_tables(index));
            TRY(feed_record(*record));
        }
    }

    Status feed_record(const log::JournalRecord& record) {
        switch (record.kind) {
            case log::JournalKind::tick:
                arrivals_.first_ms = input_.stream.first_arrival_ms;
                tick_view(*op_, plan_.aggregation, arrivals_, schema_.idle_after_ms, record.append_time_ms);
                return {};
            case log::JournalKind::flush:
                if (!record.batches.empty() &&
                    record.batches[0].base_offset == static_cast<std::int64_t>(input_.view_id.packed()))
                    flush_view(*op_, plan_.aggregation);
                return {};
            case log::JournalKind::data:
                break;
        }
        for (const log::JournalBatch& batch : record.batches) {
            if (batch.partition < 0) continue;
            if (static_cast<std::size_t>(batch.partition) >= input_.stream.partitions.size())
                return make_error(Errc::corrupt, "the journal of ", input_.stream.name, " names partition ",
                                  batch.partition);
            TRY(feed_batch(batch, record.index, record.append_time_ms));
            arrivals_.on_records(batch.partition, record.append_time_ms);
        }
        return {};
    }

    Status feed_batch(const log::JournalBatch& batch, LogIndex entry, std::int64_t append_ms) {
        const log::PartitionState& state = input_.stream.partitions[static_cast<std::size_t>(batch.partition)];
        const std::int64_t start = state.start_offset;
        if (batch.base_offset < start) cut_append_ms_ = std::max(cut_append_ms_, append_ms);
        if (batch.base_offset + batch.count <= start) return {};
        const std::string_view bytes =
            TRY(batches_.at(*recorded_.flow.inputs[0], batch.partition, state, batch.base_offset));
        if (bytes.empty()) return {};
        std::vector<stream::LateRow> late;
        const OnRows on_rows = [&](const stream::PartitionRows& part, auto) { return feed_rows(part, late); };
        BatchParts parts(place_of_batch(recorded_.flow.semantics, *recorded_.flow.inputs[0], batch, entry, append_ms),
                         start, bytes, false, on_rows);
        TRY(parts.decode(decoder_, schema_, columns_));
        return late.empty() || is_cut() ? Status() : look_up_late(late, bytes);
    }

    Status feed_rows(const stream::PartitionRows& part, std::vector<stream::LateRow>& late) {
        found_.events += part.rows.size();
        auto rows_a_step = static_cast<std::size_t>(groups_a_step / plan_.aggregation.windows.per_event_max());
        for (std::size_t from = 0; from < part.rows.size();) {
            stream::PartitionRows input = part;
            input.base_offset += static_cast<std::int64_t>(from);
            input.rows = part.rows.subspan(from, std::min(rows_a_step, part.rows.size() - from));
            if (Joins* joins = replay_->joins()) {
                TRY(joins->join(columns_, input.rows));
                input.columns = &joins->batch();
                input.rows = joins->rows();
            }
            Status done = op_->process(input, late);
            if (!done && done.error().code == Errc::overloaded) {
                rows_a_step = (input.rows.size() + 1) / 2;
                continue;
            }
            TRY(std::move(done));
            from += input.rows.size();
            TRY(spill());
        }
        return {};
    }

    // Each of them has its row in the view's table, with the bytes of its event.
    Status look_up_late(const std::vector<stream::LateRow>& late, std::string_view batch) {
        const record::BatchView view = TRY(record::read_batch(batch));
        auto records = TRY(record::RecordIterator::open(view, limits::batch_bytes_max));
        record::Record record;
        for (std::size_t next = 0; next < late.size() && TRY(records.next(record));) {
            if (late[next].offset != record.offset) continue;
            const stream::LateRow& row = late[next++];
            const std::string where = concat("partition ", row.partition, ", offset ", row.offset);
            std::int64_t start_ms = row.window_start_ms;
            for (std::uint32_t i = 0; i < row.windows;
                 ++i, start_ms = plan_.aggregation.windows.next_start_ms(start_ms)) {
                find_late_->bind(1, Value::of(std::int64_t{row.partition}));
                find_late_->bind(2, Value::of(row.offset));
                find_late_->bind(3, Value::of(start_ms));
                if (!TRY(find_late_->step())) {
                    late_rows_.note(where, "the row is missing in the view, but the events produce it");
                    continue;
                }
                ++late_found_;
                if (!same(find_late_->column(0), Value::of(row.event_time_ms)) ||
                    !same(find_late_->column(1),
                          record::is_utf8(record.value) ? Value::of(record.value) : Value::of_blob(record.value)))
                    late_rows_.note(where, "its time or its bytes differ from the event's");
                find_late_->reset();
            }
        }
        return {};
    }

    Status take_windows() {
        return op_->take_changed_windows([this](std::int64_t start_ms, std::uint64_t groups) -> Status {
            if (groups > 0)
                open_windows_[start_ms] = groups;
            else
                open_windows_.erase(start_ms);
            return {};
        });
    }

    Status take_rows(const std::string& table) {
        std::string values = "?1";
        for (std::size_t i = 0; i < plan_.columns.size(); ++i)
            values += concat(", ?", i + 2);
        const auto put = TRY(rows_->prepare(concat("INSERT OR REPLACE INTO ", table, " VALUES (", values, ")")));
        const auto gone = TRY(rows_->prepare("DELETE FROM " + table + " WHERE _k = ?1"));
        // A row that is held back and would be gone is not one that can be compared either.
        const auto gone_held = TRY(rows_->prepare("INSERT OR REPLACE INTO held(_k) VALUES (?1)"));
        return op_->take_dirty_rows(
            [&](std::string_view key, const std::vector<Value>& row) -> Status {
                for (std::size_t i = 0; i < plan_.columns.size(); ++i)
                    put->bind(static_cast<int>(i) + 2, row.at(plan_.columns[i].slot));
                ++written_;
                return put->run(Value::of_blob(key));
            },
            [&](std::string_view key) { return (table == "held" ? gone_held : gone)->run(Value::of_blob(key)); });
    }

    // Rows to SQLite, then groups to the state store: what a checkpoint does.
    Status spill() {
        if (op_->dirty_bytes() < spill_dirty_bytes) return {};
        TRY(take_windows());
        TRY(take_rows("due"));
        if (written_ >= rows_a_commit) {
            TRY(rows_->commit(false));
            TRY(rows_->begin());
            written_ = 0;
        }
        stream::StateChanges changes(nullptr);
        TRY(op_->collect_checkpoint(changes));
        TRY(state_->commit_after(drafts_->seal(), changes.take_rest()));
        drafts_->forget_sealed();
        op_->checkpoint_done();
        return {};
    }

    bool is_unchecked(std::string_view key) {
        if (cut_append_ms_ != INT64_MIN) {
            // The latest event time that a removed event can have had: of a window that begins behind it all events are
            // there, and no removed one had a say in what was late for it.
            std::int64_t least_ms = 0;
            const std::int64_t ahead_ms =
                std::max(schema_.max_future_ms, input_.stream.past_max_future_ms) + plan_.aggregation.session_gap_ms;
            if (__builtin_add_overflow(cut_append_ms_, ahead_ms, &least_ms)) return true;
            const auto start_ms = stream::row_window_start(key);
            if (!start_ms || *start_ms <= least_ms) return true;
        }
        if (plan_.aggregation.emit_every_ms == 0) return false;
        is_held_->bind(1, Value::of_blob(key));
        const Result<bool> held = is_held_->step();
        is_held_->reset();
        return held && held.value();
    }

    void note(std::string_view key, const store::Statement* view, const store::Statement* made) {
        if (is_unchecked(key)) {
            ++found_.unchecked;
            return;
        }
        ++found_.rows;
        std::string where, what;
        const store::Statement& any = view != nullptr ? *view : *made;
        for (std::size_t i = 0; i < plan_.columns.size(); ++i) {
            const int at = static_cast<int>(i) + 1;
            const ViewColumn& column = plan_.columns[i];
            const bool is_time = column.type == "TIMESTAMP";
            if (column.slot < plan_.aggregation.keys.size()) {
                where += concat(where.empty() ? "" : ", ", column.name, " = ", shown(any.column(at), is_time));
            }
            if (view == nullptr || made == nullptr || same(view->column(at), made->column(at))) continue;
            what += concat(what.empty() ? "" : ", ", column.name, " is ", shown(view->column(at), is_time),
                           " in the view, ", shown(made->column(at), is_time), " from the events");
        }
        if (view == nullptr) what = "the row is missing in the view, but the events produce it";
        if (made == nullptr) what = "the view has the row, but the events do not produce it";
        if (!what.empty()) found_.note((where.empty() ? "" : where + ": ") + what);
    }

    // Both in the order of their keys.
    Status compare() {
        std::string columns = "_k";
        for (std::size_t i = 0; i < plan_.columns.size(); ++i)
            columns += concat(", c", i);
        is_held_ = TRY(rows_->prepare("SELECT 1 FROM held WHERE _k = ?1"));
        const auto view = TRY(view_db_.prepare(
            concat("SELECT ", columns, " FROM ", store::quote_name(view_table(input_.view_id)), " ORDER BY _k")));
        const auto made = TRY(rows_->prepare("SELECT " + columns + " FROM due ORDER BY _k"));
        bool has_view = TRY(view->step());
        bool has_made = TRY(made->step());
        while (has_view || has_made) {
            // SQLite sorts what is no BLOB before all that are: a damaged table may hold such keys.
            const bool is_strange = has_view && view->column(0).type != ValueType::blob;
            const std::string view_key(has_view ? view->column(0).text : std::string_view());
            const std::string made_key(has_made ? made->column(0).text : std::string_view());
            const bool takes_view = has_view && (!has_made || is_strange || view_key <= made_key);
            const bool takes_made = has_made && !is_strange && (!has_view || made_key <= view_key);
            note(takes_view ? view_key : made_key, takes_view ? view.get() : nullptr,
                 takes_made ? made.get() : nullptr);
            if (takes_view) has_view = TRY(view->step());
            if (takes_made) has_made = TRY(made->step());
        }
        return {};
    }

    // What view.db has of the view beside its rows.
    Status compare_beside() {
        const std::string view = std::to_string(input_.view_id.packed());
        const auto late =
            TRY(view_db_.prepare("SELECT count(*) FROM " + store::quote_name(late_table(input_.view_id))));
        if (TRY(late->step())) {
            const std::uint64_t extra = static_cast<std::uint64_t>(late->column(0).integer) - late_found_;
            if (extra > 0) late_rows_.note(concat(extra, " in the view"), "the events do not produce this row");
        }
        late_rows_.tell(found_.beside);

        TRY(take_windows());
        const auto windows =
            TRY(view_db_.prepare("SELECT window_start, window_end, groups FROM _windows WHERE view = " + view));
        while (TRY(windows->step())) {
            const std::int64_t start_ms = windows->column(0).integer;
            const auto made = open_windows_.extract(start_ms);
            const std::string where = record::format_rfc3339(start_ms);
            const std::int64_t end_ms = plan_.aggregation.windows.end_ms(start_ms);
            if (made.empty())
                windows_.note(where, "it is open in the view, but should not be");
            else if (static_cast<std::int64_t>(made.mapped()) != windows->column(2).integer)
                windows_.note(where, concat(windows->column(2).integer, " groups in the view, ", made.mapped(),
                                            " from the events"));
            else if (windows->column(1).integer != end_ms)
                windows_.note(where, "its end is " + record::format_rfc3339(windows->column(1).integer));
        }
        for (const auto& window : open_windows_)
            windows_.note(record::format_rfc3339(window.first), "it is not open in the view, but should be");
        windows_.tell(found_.beside);

        const stream::ViewCounts counts = op_->counts();
        const std::pair<const char*, std::uint64_t> counters[] = {{"seen", counts.seen},
                                                                  {"filtered", counts.filtered},
                                                                  {"windowed", counts.windowed},
                                                                  {"late", counts.late},
                                                                  {"open_groups", op_->open_groups()}};
        const auto told = TRY(
            view_db_.prepare("SELECT seen, filtered, windowed, late, open_groups FROM _views WHERE view = " + view));
        const bool has_counters = TRY(told->step());
        std::string wrong;
        for (int i = 0; has_counters && i < told->columns(); ++i) {
            const auto& [name, made] = counters[i];
            const std::int64_t value = told->column(i).integer;
            if (static_cast<std::uint64_t>(value) == made) continue;
            wrong += concat(wrong.empty() ? "" : ", ", name, " is ", value, " in the view, ", made, " from the events");
        }
        if (!has_counters) wrong = "there are none in the view";
        if (!wrong.empty()) found_.beside.push_back("counters: " + wrong);
        return {};
    }

    os::Disk& disk_;
    store::Database& view_db_;
    const RecomputeInput& input_;
    record::Schema schema_;
    ViewPlan plan_;
    std::unique_ptr<stream::StateStore> state_;
    std::optional<stream::StateDrafts> drafts_;
    RecordedPlan recorded_;
    std::optional<Replay> replay_;
    std::unique_ptr<stream::Operator> op_;
    std::unique_ptr<store::Database> rows_;
    std::unique_ptr<store::Statement> is_held_;
    std::uint64_t written_ = 0;
    std::unique_ptr<store::Statement> find_late_;
    std::uint64_t late_found_ = 0;  // in the view's table, as the events make them
    BesideRows late_rows_{.noun = "late row"}, windows_{.noun = "window"};
    std::map<std::int64_t, std::uint64_t> open_windows_;  // groups by start
    Arrivals arrivals_;
    std::int64_t cut_append_ms_ = INT64_MIN;  // no event that retention removed was appended after
    record::JsonDecoder decoder_;
    record::ColumnBatch columns_;
    StoredBatches batches_{disk_, input_.shard_dir, input_.stream.partitions.size()};
    RecomputedView found_;
};

// `depth`: how many views read this one, in a row. A damaged checkpoint may have them read each other.
Result<RecordedPlan> plan_of_record(ObjectId id, const ViewRecord& view, const StreamRecords& streams,
                                    const ViewRecords& views, store::Database* view_db, std::size_t depth) {
    std::vector<ObjectId> needed = view.sources;
    if (view.kind != FlowKind::view || view.stream != id)
        needed.push_back(view.kind == FlowKind::view ? view.stream : id);
    std::map<std::string, record::StreamPtr, NameLess> by_name;
    auto last = std::make_shared<const record::Stream>();
    sql::CreateStream last_statement;
    for (const ObjectId stream : needed) {
        const auto stored = streams.find(stream);
        if (const auto read = views.find(stream);
            stored == streams.end() && read != views.end() && depth < chain_flows_max) {
            auto def = std::make_shared<record::Stream>(
                TRY(plan_of_record(stream, read->second, streams, views, nullptr, depth + 1)).flow.as_table);
            def->id = stream;
            by_name[def->name] = def;
            continue;
        }
        if (stored == streams.end()) return make_error(Errc::corrupt, "a stream of ", view.name, " is missing");
        auto create = TRY(prefixed(sql::parse_as<sql::CreateStream>(stored->second.statement), "the definition of ",
                                   stored->second.name, ": "));
        auto def = std::make_shared<record::Stream>(sql::stream_of(create, stored->second.statement));
        def->id = stream;
        if (view_db != nullptr) def->schema.registered = TRY(schemas_of_stream(find_in(*view_db), stream));
        last = by_name[def->name] = def;
        last_statement = std::move(create);
    }
    const sql::FindStream find = [&by_name](std::string_view name) {
        const auto found = by_name.find(std::string(name));
        return found == by_name.end() ? nullptr : found->second;
    };
    if (view.kind != FlowKind::view) {
        return RecordedPlan{TRY(plan_flow(last_statement, find)),
                            last_statement.query && last_statement.query->from_now, last};
    }
    const sql::CreateView create = TRY(sql::stored_view(view.statement));
    return RecordedPlan{TRY(plan_flow(*last, create, find)), create.from_now, nullptr};
}

}  // namespace

Result<RecordedPlan> recorded_plan(ObjectId id, const ViewRecord& view, const StreamRecords& streams,
                                   const ViewRecords& views, store::Database* view_db) {
    return plan_of_record(id, view, streams, views, view_db, 0);
}

Result<RecomputedView> recompute_view(os::Disk& disk, store::Database& view_db, const RecomputeInput& input) {
    return Recompute(disk, view_db, input).run();
}

}  // namespace weir::apply
