#include "planner/change_stream.h"

#include "base/check.h"
#include "base/reason.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "planner/detail/join_plan.h"
#include "sql/alter_columns.h"
#include "types/type.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

// Without it, a quiet stream would keep the key of a deleted row for good.
constexpr const char* compaction_lag_ms_max = "86400000";

std::optional<std::size_t> window_part_of(const record::Stream& source) {
    if (!source.view || (!source.view->has_windows && source.view->bucket_part < 0)) return std::nullopt;
    return static_cast<std::size_t>(std::max(source.view->bucket_part, 0));
}

Result<record::StreamPtr> find_rows_of(const sql::FlowQuery& query, const sql::FindStream& find) {
    record::StreamPtr source = find(query.stream);
    if (source == nullptr)
        return with_reason(
            Reason::no_such_table,
            Error{Errc::not_found, "there is no view or table named " + query.stream, 0, query.stream_position},
            query.stream);
    if (!source->is_table())
        return refusal_at(query.stream_position, source->name,
                          " is a stream, and CHANGES OF needs a materialized view or a table. To copy a stream, write "
                          "AS SELECT * FROM ",
                          sql::quoted_if_needed(source->name));
    if (source->schema.column(sql::hidden_key_column) >= 0)
        return refusal_at(query.stream_position, "a stream of changes needs the name ", sql::hidden_key_column,
                          " itself: give that column of ", source->name, " another name");
    // A DELETE must be able to tell which rows KEEP has removed.
    if (const std::optional<std::size_t> part = window_part_of(*source); part && source->primary_key.at(*part) < 0)
        return refusal_at(query.stream_position, "each record has the window of its row, so ", source->name,
                          " must select ", source->view->key_names.at(*part));
    return source;
}

bool hides_key(const record::Stream& source) {
    return std::ranges::count(source.primary_key, -1) > 0;
}

record::Column read_from_key(record::Column column) {
    column.source = record::ColumnSource::key;
    column.header = column.path_text;
    column.path_text = "KEY " + sql::quote_string(column.header);
    column.path.clear();
    return column;
}

record::Column column_for(const record::Stream& source, int index) {
    const record::Column& given = source.schema.columns.at(static_cast<std::size_t>(index));
    record::Column column = sql::member_column(given.name, std::nullopt);
    types::copy_type(column, given);
    column.is_local = given.is_local;
    return std::ranges::count(source.primary_key, index) == 0 ? column : read_from_key(std::move(column));
}

bool is_key_column(const record::Column& column) {
    return column.source == record::ColumnSource::key;
}

// The columns that a statement lists, or that the stream has already, keep their places.
Result<std::vector<record::Column>> columns_for(const record::Stream& source, const sql::FlowQuery& query,
                                                const std::vector<sql::FlowItem>& first) {
    std::vector<int> order;
    for (const sql::FlowItem& item : first) {
        if (item.name == sql::hidden_key_column) continue;
        order.push_back(source.schema.column(item.name));
        if (order.back() < 0) return refusal_at(query.stream_position, source.name, " has no column ", item.name);
    }
    for (int c = 0; c + 1 < std::ssize(source.schema.columns); ++c)  // the last one is _deleted
        if (std::ranges::count(order, c) == 0 &&
            (source.view || !sql::is_staging_name(source.schema.columns[static_cast<std::size_t>(c)].name)))
            order.push_back(c);
    std::vector<record::Column> columns;
    if (hides_key(source))
        columns.push_back(
            read_from_key(sql::member_column(std::string(sql::hidden_key_column), record::ColumnType::text)));
    for (const int c : order) {
        const std::string& name = columns.emplace_back(column_for(source, c)).name;
        if (sql::is_hidden_column(name))
            return refusal_at(query.stream_position, "every stream has a column ", name, " of its own: give that of ",
                              source.name, " another name with AS");
    }
    return columns;
}

}  // namespace

void retain_as_kept(sql::CreateStream& statement, const record::Stream& source) {
    const bool expires = source.view && source.view->keep_ms >= 0 && source.view->keep_ms < record::retain_forever_ms;
    statement.retain_ms = expires ? std::max<std::int64_t>(source.view->keep_ms, 1000) : record::retain_forever_ms;
    statement.retain_bytes = statement.retain_min_ms = -1;
    statement.schema.topic_configs["cleanup.policy"] = expires ? "compact,delete" : "compact";
}

std::optional<std::string> window_column_of(const record::Stream& source) {
    const std::optional<std::size_t> part = window_part_of(source);
    const int column = part ? source.primary_key.at(*part) : -1;
    if (column < 0) return std::nullopt;
    return source.schema.columns.at(static_cast<std::size_t>(column)).name;
}

Result<record::StreamPtr> source_of_changes(const sql::CreateStream& statement, const sql::FindStream& find) {
    CHECK(statement.query && statement.query->is_changes);
    const std::int64_t position = statement.query->stream_position;
    record::StreamPtr source = TRY(find_rows_of(*statement.query, find));
    const std::vector<record::Column>& columns = statement.schema.columns;
    for (const record::Column& own : columns) {
        if (own.name == sql::hidden_key_column) continue;
        const int index = source->schema.column(own.name);
        if (index < 0) return refusal_at(position, "its records have the column ", own.name);
        const record::Column given = column_for(*source, index);
        if (given.declared_type() != own.declared_type())
            return refusal_at(position, "in its records, ", own.name, " is ", own.declared_type(), " and not ",
                              given.declared_type());
        if (is_key_column(given) != is_key_column(own))
            return refusal_at(position, own.name, is_key_column(own) ? " is" : " is not", " in the key of its records");
    }
    if (std::ranges::count_if(columns, is_key_column) !=
            std::ranges::count_if(source->primary_key, [](int part) { return part >= 0; }) +
                (hides_key(*source) ? 1 : 0) ||
        hides_key(*source) != (statement.schema.column(sql::hidden_key_column) >= 0))
        return refusal_at(position, "its records have another key");
    return source;
}

Result<sql::CreateStream> settle_changes(sql::CreateStream statement, const sql::CreateStream* present,
                                         const sql::FindStream& find) {
    CHECK(statement.query && statement.query->is_changes);
    sql::FlowQuery& query = *statement.query;
    const record::StreamPtr source = TRY(find_rows_of(query, find));
    const bool replaces = present != nullptr && present->query && present->query->is_changes &&
                          sql::same_word(present->query->stream, query.stream);
    const record::Schema stated = std::exchange(statement.schema, {});
    if (!stated.columns.empty() && ((!statement.omitted.partitions && stated.partitions != 1) ||
                                    stated.event_time >= 0 || !stated.dedup_key.empty()))
        return refusal_at(-1, "a stream of changes has one partition, and cannot have EVENT TIME or DEDUP KEY");
    record::Schema& schema = statement.schema;
    if (replaces) schema = present->schema;
    schema.partitions = 1;
    schema.last_number = 0;  // the columns get their numbers when the stored text is read
    schema.columns = TRY(columns_for(*source, query, replaces ? present->query->items : query.items));
    for (const record::Column& column : stated.columns) {
        const int own = schema.column(column.name);
        if (own < 0 || column.declared_type() != schema.columns[static_cast<std::size_t>(own)].declared_type())
            return refusal_at(-1, source->name, " gives ", statement.name,
                              " its columns: leave the list of columns out");
    }
    query.items.clear();
    for (const record::Column& column : schema.columns)
        query.items.push_back(
            {column.name, false, {column.name == sql::hidden_key_column ? "NULL" : sql::quoted_name(column.name)}});
    // A definition as the server shows it lists its columns, and has all its settings.
    const bool states_retention = !stated.columns.empty() && !statement.omitted.retain;
    if (states_retention || stated.may_have_tombstones()) {
        schema.topic_configs = stated.topic_configs;
    } else if (replaces) {
        statement.retain_ms = present->retain_ms;
        statement.retain_bytes = present->retain_bytes;
        statement.retain_min_ms = present->retain_min_ms;
    } else {
        schema.topic_configs = stated.topic_configs;
        schema.topic_configs.try_emplace("max.compaction.lag.ms", compaction_lag_ms_max);
        retain_as_kept(statement, *source);
    }
    if (!schema.needs_keys())
        return refusal_at(-1, statement.name,
                          " must keep the last record of each row: leave its columns and settings out");
    statement.is_protected = statement.is_protected || (replaces && present->is_protected);
    statement.omitted = {};
    statement.check_places.clear();
    statement.default_places.clear();
    TRY(sql::check_length(sql::canonical(statement), "with its columns written out"));
    return statement;
}

}  // namespace weir::apply
