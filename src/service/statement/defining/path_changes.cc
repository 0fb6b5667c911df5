#include "statement/defining/path_changes.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "record/now_default.h"
#include "sql/column_paths.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using PathChange = sql::AlterStream::ColumnChange;

// Returns nothing if the statement is wrong. The catalog then says why.
std::optional<record::Schema> schema_after(const record::Stream& stream, const sql::AlterStream& alter) {
    const Result<sql::Statement> stored = sql::parse(stream.statement);
    const auto* create = stored ? std::get_if<sql::CreateStream>(&stored.value()) : nullptr;
    if (create == nullptr) return std::nullopt;
    Result<sql::CreateStream> next = sql::altered(*create, alter);
    return next ? std::optional(std::move(next.value().schema)) : std::nullopt;
}

// Runs a query that gives one number.
Result<std::int64_t> queried_number(const Run& run, const auth::Caller& caller, query::Pool& pool,
                                    const std::string& text) {
    std::int64_t number = 0;
    EachRow rows([&number](const std::vector<store::Value>& row) { number = row.at(0).integer; });
    const Request request{
        .text = text, .arrived_us = run.context.clock.monotonic_us(), .committed = run.request.committed};
    TRY(read_rows({run.context, caller, request, rows}, pool, text, rows));
    return number;
}

// Builds SQL over the events of a stream, or over the changes of a table.
class StoredPaths {
  public:
    StoredPaths(const Run& run, const record::Stream& stream)
        : run_(run), from_(sql::quoted_name(concat(stream.name, stream.is_table() ? apply::changes_suffix : ""))) {
        // Only a column decodes Avro and Protobuf.
        for (const record::Column& column : stream.schema.columns)
            if (column.has_path({}) && column.declared_type() == "JSON") json_ = sql::quoted_name(column.name);
    }

    // Returns the condition that an event is JSON, and has no value at any of the paths.
    std::string lacks_all(const std::vector<record::ColumnPath>& paths) const {
        std::string condition = json_ + " IS NOT NULL";
        for (const record::ColumnPath& path : paths)
            append_all(condition, " AND ", value_at(path), " IS NULL");
        return condition;
    }
    std::string value_at(const record::ColumnPath& path) const {
        return concat('(', json_, " ->> ", sql::quote_string(path.text), ')');
    }

    Result<std::int64_t> count(const std::string& condition) const {
        return ask(concat("SELECT count(*) FROM ", from_, " WHERE ", condition));
    }
    Result<bool> has_value(const record::ColumnPath& path) const {
        return TRY(ask(concat("SELECT 1 FROM ", from_, " WHERE ", value_at(path), " IS NOT NULL LIMIT 1"))) != 0;
    }

  private:
    Result<std::int64_t> ask(const std::string& text) const {
        return queried_number(run_, run_.caller, run_.context.queries, text);
    }

    const Run& run_;
    const std::string from_;
    std::string json_ = "iif(json_valid(_value), _value, NULL)";
};

std::ptrdiff_t count_masks_at(const record::Schema& schema, const record::ColumnPath& path) {
    record::Column reader;
    reader.path = path.steps;
    const auto covers = [&reader](const record::Mask& mask) { return sql::is_masked({mask}, reader); };
    return std::ranges::count_if(schema.masks, covers);
}

// Returns why a renamed column does not get `path`, and what to do. Empty: it gets it.
std::string obstacle_to_path(const Run& run, const record::Stream& stream, const record::Schema& next,
                             const record::Column& column, const record::ColumnPath& path) {
    if (is_mirror(run, stream)) return "the table is a mirror, and its source goes on filling the column";
    if (record::has_now_default(column)) return "a column with DEFAULT now() can read only one member";
    if (std::string fault = sql::further_path_fault(column, path, next.masks); !fault.empty()) return fault;
    for (const record::Column& other : next.columns)
        for (const record::ColumnPath& read : other.paths())
            if (!read.steps.empty() && sql::paths_overlap(read.steps, path.steps))
                return concat("column ", other.name, " reads ", read.text);
    const Result<bool> is_stored = StoredPaths(run, stream).has_value(path);
    if (is_stored && !is_stored.value()) return {};
    const std::string why =
        is_stored ? "stored events have that member"
                  : "the stored events could not be searched for that member (" + is_stored.error().detail + ")";
    if (sql::is_masked(next.masks, column) && count_masks_at(next, path) == 0) return why;  // the RENAME is refused
    return concat(why, ". If it is the same field, run ALTER ", stream.is_table() ? "TABLE " : "STREAM ",
                  sql::quoted_if_needed(stream.name), " ALTER COLUMN ", sql::quoted_if_needed(column.name),
                  " ADD FROM ", sql::quote_string(path.text));
}

std::string stored_values_text(std::int64_t count) {
    return concat(count, count == 1 ? " stored value" : " stored values");
}

// `why`: the renamed column does not get the path of its new name.
Error unmasked_name_error(const record::Stream& stream, const record::Schema& next, const record::Column& column,
                          std::string_view why) {
    const record::ColumnPath path = sql::member_path(column.name);
    std::vector<record::Mask> masks = next.masks;
    sql::copy_masks(masks, {column.path, column.path_text}, path);
    masks.erase(masks.begin(), masks.begin() + std::ssize(next.masks));
    return make_error(Errc::conflict, "column ",
                      stream.schema.columns[static_cast<std::size_t>(stream.schema.numbered(column.number))].name,
                      " has a MASK, and values that are sent under its new name would be stored in clear text. It does "
                      "not get the path ",
                      sql::quote_string(path.text), ", because ", why, ". Choose another name, or first run ALTER ",
                      stream.is_table() ? "TABLE " : "STREAM ", sql::quoted_if_needed(stream.name), " ADD",
                      sql::masks_text(masks));
}

// A mask applies when an event arrives, so a path that gets one now may have clear values in stored events.
std::string warning_of_clear_values(const StoredPaths& stored, const record::Stream& stream, const record::Column& now,
                                    const record::ColumnPath& path) {
    const std::string has_value = stored.value_at(path) + " IS NOT NULL";
    const Result<std::int64_t> clear = stored.count(has_value);
    if (clear && clear.value() == 0) return {};
    return concat("the MASK of column ", now.name, " covers ", sql::quote_string(path.text),
                  " only for new events, and leaves ", clear ? stored_values_text(clear.value()) : "any stored values",
                  " in clear text. ",
                  stream.is_table() ? "To erase them, DELETE their rows, and send those again"
                                    : concat("To erase them, delete all events that have this member, including any "
                                             "that arrive until then: DELETE FROM ",
                                             sql::quoted_if_needed(stream.name), " WHERE ", has_value, " CASCADE"));
}

std::string warning_of_hidden_values(const StoredPaths& stored, const record::Column& old, const record::Column& now) {
    if (old.source != record::ColumnSource::value || now.source != record::ColumnSource::value) return {};
    const Result<std::int64_t> hidden =
        stored.count(concat("NOT (", stored.lacks_all(old.paths()), ") AND ", stored.lacks_all(now.paths())));
    if (hidden && hidden.value() == 0) return {};
    return concat(
        "FROM ", sql::source_text(now), " hides ", hidden ? stored_values_text(hidden.value()) : "any stored values",
        " of column ", now.name, ", whose events have only ", sql::source_text(old),
        hidden ? "" : concat(" (they were not counted: ", hidden.error().detail, ')'),
        ". The events have not changed. To read both, use FROM ", sql::source_text(old), " OR ", sql::source_text(now));
}

std::string warning_of_revealed_values(const StoredPaths& stored, const record::Stream& stream,
                                       const record::Column& old, const record::Column& now) {
    const Result<std::int64_t> revealed =
        stored.count(concat(stored.lacks_all(old.paths()), " AND NOT (", stored.lacks_all(now.paths()), ")"));
    if (revealed && revealed.value() == 0) return {};
    const std::string values = revealed ? stored_values_text(revealed.value()) : "any stored values";
    if (stream.is_table())
        return concat("the changes of ", stream.name, " have ", values, " at the new path of column ", now.name,
                      ", but rows are not read again: send those rows again");
    return concat("column ", now.name, " now reads ", values,
                  " that it did not read before. Flows and sinks have passed those events without them: use ALTER "
                  "MATERIALIZED VIEW ... REBUILD for a view, and create any other flow again");
}

// A renamed column goes on reading the member of its old name, and a new column of that name reads it too.
Warnings warnings_of_shared_members(const record::Stream& stream, const sql::AlterStream& alter,
                                    const record::Schema& next) {
    Warnings warnings;
    for (const sql::AlterStream::NewColumn& added : alter.columns) {
        const record::ColumnPath path = sql::member_path(added.column.name);
        if (stream.schema.column(added.column.name) >= 0 || !added.column.has_path(path.steps)) continue;
        for (const record::Column& other : next.columns) {
            if (other.name == added.column.name || !other.has_path(path.steps)) continue;
            warnings.emplace_back(
                WarningCode::changed_values,
                concat("column ", added.column.name, " reads ", sql::quote_string(path.text), " as column ", other.name,
                       " does, so both show the same values. For a separate column, run ALTER STREAM ",
                       sql::quoted_if_needed(stream.name), " ALTER COLUMN ", sql::quoted_if_needed(added.column.name),
                       " SET FROM '$.another_member'"));
            break;
        }
    }
    return warnings;
}

}  // namespace

bool is_mirror(const Run& run, const record::Stream& table) {
    if (!table.is_table()) return false;
    auth::Caller unlimited = run.caller;
    unlimited.streams = {};
    const Result<std::int64_t> sources =
        queried_number(run, unlimited, run.context.own_queries,
                       "SELECT count(*) FROM sys.source_tables WHERE relation = " + sql::quote_string(table.name));
    return sources && sources.value() > 0;
}

Result<Warnings> add_paths_of_new_names(const Run& run, sql::AlterStream& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(alter.name);
    if (stream == nullptr || std::ranges::count(alter.changes, PathChange::Kind::name, &PathChange::kind) == 0)
        return Warnings();
    const std::optional<record::Schema> next = schema_after(*stream, alter);
    if (!next) return Warnings();
    Warnings warnings;
    for (const record::Column& column : next->columns) {
        const int old = stream->schema.numbered(column.number);
        const record::ColumnPath path = sql::member_path(column.name);
        if (old < 0 || stream->schema.columns[static_cast<std::size_t>(old)].name == column.name ||
            column.path.empty() || column.has_path({}) || column.has_path(path.steps))
            continue;
        if (const std::string why = obstacle_to_path(run, *stream, *next, column, path); !why.empty()) {
            warnings.emplace_back(WarningCode::changed_values,
                                  concat("column ", column.name, " goes on reading ", sql::source_text(column),
                                         ", and not ", sql::quote_string(path.text), ", because ", why));
            if (sql::is_masked(next->masks, column) && count_masks_at(*next, path) == 0 && !is_mirror(run, *stream))
                return unmasked_name_error(*stream, *next, column, why);
            continue;
        }
        PathChange& added = alter.changes.emplace_back(PathChange{PathChange::Kind::path, column.name});
        added.to.column = sql::member_column(column.name, std::nullopt);
    }
    return warnings;
}

Warnings warnings_of_new_paths(const Run& run, const sql::AlterStream& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(alter.name);
    const auto changes_path = [](const PathChange& change) {
        return change.kind == PathChange::Kind::source || change.kind == PathChange::Kind::path;
    };
    if (stream == nullptr || (alter.columns.empty() && std::ranges::none_of(alter.changes, changes_path))) return {};
    const std::optional<record::Schema> next = schema_after(*stream, alter);
    if (!next) return {};
    Warnings warnings;
    if (!stream->is_table()) warnings = warnings_of_shared_members(*stream, alter, *next);
    if (std::ranges::none_of(alter.changes, changes_path)) return warnings;
    const auto reads_it = [&stream](const auto& flow) {
        return std::ranges::count(flow.value->sources, stream->id) > 0;
    };
    const bool has_flows = stream->is_table() || std::any_of(present->views.begin(), present->views.end(), reads_it) ||
                           (run.context.connectors_of && !run.context.connectors_of(stream->id).empty());
    const StoredPaths stored(run, *stream);
    for (const record::Column& old : stream->schema.columns) {
        const int index = next->numbered(old.number);
        if (index < 0) continue;
        const record::Column& now = next->columns[static_cast<std::size_t>(index)];
        if (!sql::keeps_paths(old, now))
            warnings.emplace_back(WarningCode::changed_values, warning_of_hidden_values(stored, old, now));
        else if (has_flows && sql::gains_paths(old, now))
            warnings.emplace_back(WarningCode::unmasked_values, warning_of_revealed_values(stored, *stream, old, now));
        for (const record::ColumnPath& path : now.paths())
            if (!old.has_path(path.steps) && count_masks_at(*next, path) > count_masks_at(stream->schema, path))
                warnings.emplace_back(WarningCode::unmasked_values,
                                      warning_of_clear_values(stored, *stream, now, path));
    }
    std::erase_if(warnings, [](const Warning& warning) { return warning.text.empty(); });
    return warnings;
}

}  // namespace weir::statement
