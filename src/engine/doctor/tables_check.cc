#include "doctor/tables_check.h"

#include "base/format_rules.h"
#include "dedup/known_ids.h"
#include "definitions/tables.h"
#include "doctor/recompute.h"
#include "durable/object_store.h"
#include "flow/deriver.h"
#include "flow/ticks.h"
#include "sql/stream_statements.h"
#include "stream/aggregation.h"

#include <algorithm>
#include <array>
#include <concepts>
#include <cstdio>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

using store::ValueType;

// Values as text that tells types apart: 7, 'seven', x'<bytes>.
using Fields = std::vector<std::string>;

constexpr const char* any_value = "*";
constexpr std::size_t field_shown_bytes_max = 60;

std::string field(std::integral auto value) {
    return std::to_string(static_cast<std::int64_t>(value));
}
std::string field(std::string_view text) {
    return concat("'", text);
}
std::string field(ObjectId id) {
    return field(id.packed());
}
std::string blob_field(std::string_view bytes) {
    return concat("x'", bytes);
}

std::string field(const store::Value& value) {
    switch (value.type) {
        case ValueType::null:
            return "NULL";
        case ValueType::integer:
            return field(value.integer);
        case ValueType::real: {
            std::array<char, 40> text{};
            std::snprintf(text.data(), text.size(), "%.17g", value.real);
            return text.data();
        }
        case ValueType::text:
            return field(value.text);
        case ValueType::blob:
            return blob_field(value.text);
    }
    return "";
}

Fields fields_of(const auto&... values) {
    return {field(values)...};
}

std::string told_field(const std::string& field) {
    if (field.starts_with("x'")) return concat(field.size() - 2, " bytes");
    if (field.starts_with("'")) return field.substr(0, field_shown_bytes_max) + "'";
    return field;
}

struct WantedTable {
    const char* name;
    Fields columns;        // those that identify a row first
    std::size_t keys = 1;  // of them
    std::map<Fields, Fields> rows = {};
};

class Comparison {
  public:
    Comparison(store::Database& view_db, stream::StateStore& state, const CheckpointRecords& records)
        : view_db_(view_db), state_(state), records_(records) {}

    Result<TableDifferences> run(bool stopped_in_peace) {
        TRY(compare(applied()));
        TRY(compare(objects()));
        for (const WantedTable& table : {ends(), journals(), counters()})
            TRY(compare(without_builds(table)));
        if (const WantedTable table = bad_times(); !table.rows.empty())
            TRY(compare(table));  // earlier versions have none
        TRY(compare(TRY(catalog_objects())));
        TRY(compare_views());
        if (stopped_in_peace) TRY(compare_known_ids());
        return std::move(found_);
    }

  private:
    WantedTable applied() const {
        const std::int64_t append_ms = records_.applied.append_time_ms;
        WantedTable table{"_applied", {"one", "idx", "append_time"}};
        table.rows[fields_of(1)] = fields_of(records_.applied.index.value, append_ms == INT64_MIN ? 0 : append_ms);
        return table;
    }
    WantedTable objects() const {
        WantedTable table{"_objects",
                          {"id", "kind", "name", "stream", "version", "statement", "created_at", "state", "progress"}};
        for (const auto& [id, stream] : records_.streams) {
            if (id.is_null() || is_restoring(stream.name)) continue;  // nobody reads these
            const auto flow = records_.views.find(id);
            const bool is_flow = flow != records_.views.end();
            Fields& row = table.rows[fields_of(id)];
            row = fields_of("stream", stream.name, store::Value::null(), stream.version, stream.statement,
                            stream.created_at_ms, (is_flow ? flow->second.state : FlowState::live()).text(), 1);
            if (is_flow && is_building(flow->second)) row.back() = any_value;
        }
        for (const auto& [id, view] : records_.views) {
            if (view.kind != FlowKind::view) continue;
            Fields& row = table.rows[fields_of(id)];
            row = fields_of(view.is_replacement ? "replacement" : "view",
                            view.is_replacement ? replacement_name(view.name) : view.name, view.stream, 1,
                            view.statement, view.created_at_ms, view.state.text(), 1);
            row[3] = any_value;  // a wider type raises the version, and the checkpoint does not count that
            if (is_building(view)) row.back() = any_value;
        }
        return table;
    }
    WantedTable ends() const {
        WantedTable table{
            "_ends", {"stream", "partition", "start_offset", "end_offset", "last_segment", "last_bytes", "bytes"}, 2};
        for (const auto& [id, stream] : records_.streams) {
            for (PartitionNo p = dead_letter_partition; p < std::ssize(stream.partitions); ++p) {
                const log::PartitionState& state = stream.partition(p);
                const log::ReadBound bound = log::read_bound(state);
                Fields& row = table.rows[fields_of(id, p)];
                row = fields_of(state.start_offset, state.end_offset, state.segments.empty() ? 0 : bound.last_segment,
                                bound.last_bytes, log::plain_bytes_of(state.segments));
                if (!state.rewrites.waiting.empty())
                    row.back() = any_value;  // a rewrite changes the bytes without an entry
            }
        }
        return table;
    }
    WantedTable journals() const {
        WantedTable table{"_journals", {"stream", "state"}};
        for (const auto& [id, stream] : records_.streams)
            table.rows[{field(id)}] = {stream.journal.sealed_through.value > 0
                                           ? std::string(any_value)  // thinned without an entry
                                           : blob_field(stream.journal.encode())};
        return table;
    }
    WantedTable counters() const {
        WantedTable table{"_counters", {"stream", "stored", "duplicate", "dead_lettered", "refused"}};
        for (const auto& [id, stream] : records_.streams) {
            const StreamCounters& counters = stream.counters;
            table.rows[{field(id)}] =
                fields_of(counters.stored, counters.duplicate, counters.dead_lettered, counters.refused);
        }
        return table;
    }
    WantedTable bad_times() const {
        WantedTable table{"_bad_times", {"stream", "events"}};
        for (const auto& [id, stream] : records_.streams)
            if (stream.counters.bad_times > 0) table.rows[{field(id)}] = {field(stream.counters.bad_times)};
        return table;
    }
    Result<WantedTable> catalog_objects() const {
        const bool has_objects = records_.applied.format >= since::catalog_objects;
        WantedTable table{"_queries", {"name", "created_at", "updated_at", "sql", "description"}};
        if (has_objects) {
            table = {"_catalog_objects", {"kind", "name", "created_at", "updated_at"}, 2};
            for (std::size_t i = 0; i < CatalogKind::members_max; i++)
                table.columns.push_back(concat("m", i));
        }
        const ObjectMap stored = TRY(read_objects(state_));
        for (const auto& [name, object] : stored) {
            Fields values{field(object->created_at_ms), field(object->updated_at_ms)};
            for (const std::string& member : object->body)
                values.push_back(member.empty() && has_objects ? "NULL" : field(member));
            values.resize(table.columns.size() - table.keys, "NULL");
            table.rows[has_objects ? fields_of(name.first, name.second) : fields_of(name.second)] = values;
        }
        return table;
    }

    // A build goes on without entries, so its numbers may be those of a later moment than the checkpoint's.
    static bool is_building(const ViewRecord& view) { return view.state.is_building() || view.built_up_to.value != 0; }

    WantedTable without_builds(WantedTable table) const {
        for (const auto& [id, flow] : records_.views) {
            if (flow.kind == FlowKind::view || !is_building(flow)) continue;
            for (auto row = table.rows.lower_bound({field(id)}); row != table.rows.end() && row->first[0] == field(id);
                 ++row)
                row->second.assign(row->second.size(), any_value);
        }
        return table;
    }

    // `first_partition`: its number in _watermarks.
    void add_watermarks(WantedTable& table, ObjectId id, const stream::InputWatermarks& marks,
                        const StreamRecord& input, std::int64_t idle_after_ms, std::int64_t first_partition) const {
        const ViewRecord& view = records_.views.at(id);
        for (std::size_t p = 0; p < marks.partitions().size(); ++p) {
            const auto number = static_cast<PartitionNo>(p);
            const stream::PartitionWatermark& partition = marks.partitions()[p];
            const std::int64_t watermark_ms = marks.watermark_ms(number);
            Fields& row = table.rows[fields_of(id, first_partition + number)];
            row = {watermark_ms == INT64_MIN ? "NULL" : field(watermark_ms),
                   partition.any ? field(partition.max_event_time_ms) : "NULL",
                   idle_field(view, input, idle_after_ms, number)};
            if (is_building(view)) row.assign(row.size(), any_value);
        }
    }

    Status compare_views() {
        WantedTable views{"_views", {"view", "row_count", "seen", "filtered", "windowed", "late", "open_groups"}};
        WantedTable watermarks{"_watermarks", {"view", "partition", "watermark", "max_event_time", "idle"}, 2};
        for (const auto& [id, view] : records_.views) {
            const auto stream = records_.streams.find(view.stream);
            if (stream == records_.streams.end() && view.stream == id) views.rows[fields_of(id)].assign(6, any_value);
            if (stream == records_.streams.end()) continue;  // the view's own check says so
            const FlowPlan plan = TRY(recorded_plan(id, view, records_.streams, records_.views)).flow;
            Fields& row = views.rows[fields_of(id)];
            if (view.kind != FlowKind::view) {
                const FlowCounts& counts = view.history.counts;
                const auto op = TRY(open_event_operator(plan, {}, state_, object_key('o', id)));
                for (std::size_t i = 0; op && i < plan.inputs.size(); ++i) {
                    const record::Stream& input = *plan.inputs[i];
                    add_watermarks(watermarks, id, op->watermarks(i), records_.streams.at(input.id),
                                   input.schema.idle_after_ms, static_cast<std::int64_t>(i) * right_partitions_from);
                }
                const std::uint64_t late = op ? op->counts().late : 0;
                row = fields_of(counts.seen, counts.filtered, counts.seen - counts.filtered - late, late,
                                op ? op->waiting() : 0);
            } else if (!plan.rows) {
                const auto op = TRY(
                    stream::open_aggregation(plan.joins.schema, plan.view.aggregation, state_, object_key('o', id)));
                const stream::ViewCounts counts = op->counts().without_retries(view.history.counts.retried);
                row = fields_of(counts.seen, counts.filtered, counts.windowed, counts.late, op->open_groups());
                add_watermarks(watermarks, id, *op, stream->second, plan.joins.schema.idle_after_ms, 0);
            }
            row.insert(row.begin(), any_value);  // whether its table has so many rows is asked of the table
            // The view's own check makes the rows of a row view again.
            if (plan.rows || is_building(view)) row.assign(6, any_value);
        }
        TRY(compare(std::move(views)));
        return compare(std::move(watermarks));
    }

    // Written whenever the view is; a view that has stopped leaves it as it was.
    std::string idle_field(const ViewRecord& view, const StreamRecord& stream, std::int64_t idle_after_ms,
                           PartitionNo partition) const {
        if (!view.state.is_live() || stream.last_arrival_ms.empty()) return any_value;
        const Arrivals arrivals{stream.first_arrival_ms, stream.last_arrival_ms, records_.applied.leaps_followed()};
        return field(idle_from_ms(arrivals, partition, idle_after_ms));
    }

    Status compare_known_ids() {
        std::map<std::int64_t, std::string> told;
        const auto read = TRY(view_db_.prepare("SELECT stream, state FROM _known_ids"));
        while (TRY(read->step()))
            told[read->column(0).integer] = read->column(1).text;
        for (const auto& [id, stream] : records_.streams) {
            const auto row = told.extract(static_cast<std::int64_t>(id.packed()));
            const auto create = sql::parse_as<sql::CreateStream>(stream.statement);
            if (id.is_null() || !create || create.value().schema.dedup_key.empty()) continue;
            if (row.empty())
                note("_known_ids, " + stream.name + ": the row is missing, but the checkpoint has it");
            else if (!is_known(row.mapped(), stream))
                note("_known_ids, " + stream.name + ": they do not match the checkpoint's runs");
        }
        for (const auto& [id, state] : told)
            note(concat("_known_ids, stream ", id, ": the checkpoint has no such stream"));
        return {};
    }

    // Past runs may have gone since: with the last of their events, or merged into one.
    static bool is_known(const std::string& bytes, const StreamRecord& stream) {
        const auto known = dedup::KnownIds::decode(bytes);
        if (!known || known.value().partitions.size() != stream.partitions.size()) return false;
        const auto has = [](const std::vector<dedup::RunState>& runs, const dedup::RunState& run) {
            return std::ranges::any_of(runs, [&run](const dedup::RunState& one) {
                return one.number == run.number && one.count == run.count;
            });
        };
        for (const dedup::RunState& run : stream.runs)
            if (!has(known.value().runs, run)) return false;
        for (const dedup::RunState& run : known.value().runs)
            if (!has(stream.runs, run) && !has(stream.past_runs, run)) return false;
        for (std::size_t p = 0; p < stream.partitions.size(); ++p) {
            const dedup::KnownIds::Offsets& offsets = known.value().partitions[p];
            const std::int64_t end = std::max(offsets.from, stream.partitions[p].end_offset);
            if (offsets.from != stream.ids_from[p] || offsets.to > end) return false;
            if (stream.waiting_ids.empty() && offsets.to != end) return false;
        }
        return true;
    }

    Status compare(WantedTable table) {
        std::string columns;
        for (const std::string& column : table.columns)
            columns += (columns.empty() ? "" : ", ") + store::quote_name(column);
        const auto read = TRY(view_db_.prepare(concat("SELECT ", columns, " FROM ", table.name)));
        while (TRY(read->step())) {
            Fields key, values;
            for (std::size_t i = 0; i < table.columns.size(); ++i)
                (i < table.keys ? key : values).push_back(field(read->column(static_cast<int>(i))));
            const auto wanted = table.rows.extract(key);
            if (wanted.empty()) {
                note(table, key, "the checkpoint has no such row");
                continue;
            }
            std::string what;
            for (std::size_t i = 0; i < values.size(); ++i) {
                if (wanted.mapped()[i] == any_value || wanted.mapped()[i] == values[i]) continue;
                what += concat(what.empty() ? "" : ", ", table.columns[table.keys + i], " is ", told_field(values[i]),
                               ", the checkpoint says ", told_field(wanted.mapped()[i]));
            }
            if (!what.empty()) note(table, key, what);
        }
        for (const auto& [key, values] : table.rows)
            note(table, key, "the row is missing, but the checkpoint has it");
        return {};
    }

    // "_ends of access, partition 0: ": people know streams and views by their names.
    std::string row_of(const WantedTable& table, const Fields& key) const {
        std::string where = table.name;
        for (std::size_t i = 0; i < key.size(); ++i) {
            const std::string& column = table.columns[i];
            const std::string name = column == "one" || column == "partition" ? "" : name_of(key[i]);
            where += name.empty() ? concat(i > 0 ? ", " : " of ", column, " ", told_field(key[i])) : " of " + name;
        }
        return where + ": ";
    }
    std::string name_of(const std::string& id) const {
        for (const auto& [stream_id, stream] : records_.streams)
            if (field(stream_id) == id) return stream.name;
        for (const auto& [view_id, view] : records_.views)
            if (field(view_id) == id) return view.name;
        return "";
    }

    void note(const WantedTable& table, const Fields& key, const std::string& what) {
        note(found_.count < table_differences_told_max ? row_of(table, key) + what : "");
    }
    void note(std::string what) {
        if (found_.count++ < table_differences_told_max) found_.told.push_back(std::move(what));
    }

    store::Database& view_db_;
    stream::StateStore& state_;
    const CheckpointRecords& records_;
    TableDifferences found_;
};

}  // namespace

Result<TableDifferences> compare_tables(store::Database& view_db, stream::StateStore& state,
                                        const CheckpointRecords& records, bool stopped_in_peace) {
    return Comparison(view_db, state, records).run(stopped_in_peace);
}

}  // namespace weir::apply
