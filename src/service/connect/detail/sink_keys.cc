#include "connect/detail/sink_keys.h"

#include "base/check.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "sql/statement.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

// Returns the names of the columns that choose an event's partition.
std::vector<std::string> partition_columns(const record::Schema& schema) {
    std::vector<std::string> names;
    if (schema.partitions == 1) return names;
    for (const int c : schema.partition_by >= 0 ? std::vector{schema.partition_by} : schema.dedup_key)
        names.push_back(schema.columns[static_cast<std::size_t>(c)].name);
    return names;
}

// The events of one request keep their order only within a partition. A derived stream has the partitions of its
// sources, whose columns are compared by name.
Status check_partitions(const apply::Definitions& present, const record::StreamPtr& read,
                        const std::vector<std::string>& key) {
    const auto is_in_key = [&key](const std::string& name) { return sql::find_named(key, name) != nullptr; };
    const auto is_record_key = [&](const record::Column& column) {
        return column.source == record::ColumnSource::key && is_in_key(column.name);
    };
    // Kafka's producers choose the partition themselves, by the record's key.
    if (std::ranges::any_of(read->schema.columns, is_record_key)) return {};
    std::set<ObjectId> met;
    for (std::vector waiting{read}; !waiting.empty();) {  // ends: each stream is added once
        const record::StreamPtr stream = waiting.back();
        waiting.pop_back();
        const std::vector<std::string> columns = partition_columns(stream->schema);
        if (!std::ranges::all_of(columns, is_in_key)) {
            std::vector<std::string> shown;
            for (const record::Column& column : read->schema.columns)
                shown.push_back(sql::quoted_if_needed(column.name));
            return make_error(
                Errc::invalid_argument, "KEY (", join_with(key, ", "), "): ", stream->name, " is partitioned by ",
                stream->schema.partition_by >= 0 ? "" : "its DEDUP KEY ", '(', join_with(columns, ", "),
                "), so the events of one key can change their order, and an earlier one could stay in the target. "
                "Create the stream with one partition, or BY a column of the KEY. Or write a table instead, in which "
                "the latest event time wins: CREATE TABLE name AS SELECT ",
                join_with(shown, ", "), " FROM ", sql::quoted_if_needed(read->name), " PRIMARY KEY (",
                join_with(key, ", "), ')');
        }
        const apply::ViewPtr flow = columns.empty() ? present.flow(stream->name) : nullptr;
        if (flow == nullptr || flow->sources.empty()) continue;
        // Only a UNION ALL has more partitions than its first source, and a join keeps those of its left side.
        std::int32_t partitions = 0;
        for (const ObjectId id : flow->sources) {
            for (const auto& source : present.streams) {
                if (source.value->id != id || source.value->is_table() || partitions >= stream->schema.partitions)
                    continue;
                partitions += source.value->schema.partitions;
                if (met.insert(id).second) waiting.push_back(source.value);
            }
        }
    }
    return {};
}

// A derived stream that lists its columns turns a tombstone into an event of NULLs, unless its WHERE decides otherwise.
Status check_derived_tombstones(const apply::Definitions& present, const record::StreamPtr& read) {
    std::set<std::pair<ObjectId, bool>> met;
    // With each stream: the one that lists its columns on the way to the sink, or null.
    std::vector<std::pair<record::StreamPtr, record::StreamPtr>> waiting{{read, nullptr}};
    while (!waiting.empty()) {  // ends: each stream is added at most twice
        const auto [stream, listing] = waiting.back();
        waiting.pop_back();
        if (listing != nullptr && stream->schema.needs_keys())
            return make_error(
                Errc::invalid_argument, "KEY: ", listing->name, " turns the tombstones of ", stream->name,
                " into NULLs, which would replace their rows instead of deleting them. Let the sink read ",
                stream->name, ", or a table that has DELETE WHEN _value IS NULL. To ignore tombstones, give ",
                listing->name, " the condition WHERE _value IS NOT NULL");
        const apply::ViewPtr flow = present.flow(stream->name);
        if (flow == nullptr || stream->is_table()) continue;
        const auto create = sql::parse_as<sql::CreateStream>(flow->statement);
        if (!create || !create.value().query) continue;
        for (const sql::FlowQuery* select : create.value().query->selects()) {
            const record::StreamPtr source = present.stream(select->stream);
            const record::StreamPtr next = select->is_whole_event() ? listing : stream;
            if (source != nullptr && select->where.sql.empty() && met.emplace(source->id, next != nullptr).second)
                waiting.emplace_back(source, next);
        }
    }
    return {};
}

// A tombstone has no value, so the columns that name its row must come from the rest of the record.
Status check_tombstones(const record::Stream& stream, const Definition& sink) {
    if (!sink.said.deletes_on_tombstone && !stream.schema.needs_keys()) return {};
    for (const std::string& name : sink.said.key) {
        const int column = stream.schema.column(name);
        if (column >= 0 && stream.schema.columns[static_cast<std::size_t>(column)].needs_value())
            return make_error(Errc::invalid_argument, "KEY: a tombstone has no value, so its ", name,
                              " would be NULL, and its row would stay. Use a KEY whose columns are FROM KEY or FROM "
                              "HEADER");
    }
    if (sink.follows_tombstones()) return {};
    return require_format(sink.created_in, since::sinks_follow_tombstones,
                          "a sink with KEY of a compacted stream, without DELETE ON TOMBSTONE,");
}

}  // namespace

Status check_sink_key(const apply::Definitions& present, const Definition& sink) {
    if (sink.said.key.empty()) return {};
    const record::StreamPtr stream = present.stream(sink.said.relation);
    CHECK(stream != nullptr);  // views and tables take no KEY
    TRY(check_tombstones(*stream, sink));
    if (const apply::ViewPtr flow = present.flow(stream->name); flow && flow->type == apply::FlowType::change_stream)
        for (const record::Column& column : stream->schema.columns)
            if (!column.needs_value() && sql::find_named(sink.said.key, column.name) == nullptr)
                return make_error(Errc::invalid_argument, "KEY: ", column.name, " also tells the rows of ",
                                  stream->name,
                                  " apart, so one row could replace or delete another. Add it to the KEY");
    TRY(check_derived_tombstones(present, stream));
    return check_partitions(present, stream, sink.said.key);
}

}  // namespace weir::connect
