#include "statement/defining/path_changes.h"

#include "base/format_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "definitions/tables.h"
#include "record/now_default.h"
#include "sql/column_paths.h"
#include "sql/topic.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using PathChange = sql::AlterStream::ColumnChange;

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
        std::int64_t number = 0;
        EachRow rows([&number](const std::vector<store::Value>& row) { number = row.at(0).integer; });
        const Request request{
            .text = text, .arrived_us = run_.context.clock.monotonic_us(), .committed = run_.request.committed};
        TRY(read_rows({run_.context, run_.caller, request, rows}, run_.context.queries, text, rows));
        return number;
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

std::string stored_values_text(std::int64_t count) {
    return concat(count, count == 1 ? " stored value" : " stored values");
}

const std::string& earlier_name(const record::Stream& stream, const record::Column& renamed) {
    return stream.schema.columns[static_cast<std::size_t>(stream.schema.numbered(renamed.number))].name;
}

std::string alter_words(const record::Stream& stream) {
    return concat("ALTER ", stream.is_table() ? "TABLE " : "STREAM ", sql::quoted_if_needed(stream.name));
}

// Returns " MASK (...)" with what the member of the column's name lacks, or nothing.
std::string masks_of_new_name(const record::Schema& next, const record::Column& column) {
    std::vector<record::Mask> masks = next.masks;
    sql::copy_masks(masks, {column.path, column.path_text}, sql::member_path(column.name));
    masks.erase(masks.begin(), masks.begin() + std::ssize(next.masks));
    return sql::masks_text(masks);
}

// `why`: the renamed column does not get the path of its new name.
Error unmasked_name_error(const record::Stream& stream, const record::Schema& next, const record::Column& column,
                          std::string_view why) {
    return make_error(Errc::conflict, "column ", earlier_name(stream, column),
                      " has a MASK, and values that are sent under its new name would be stored in clear text. It does "
                      "not get the path ",
                      sql::quote_string(sql::member_path(column.name).text), ", because ", why,
                      ". Choose another name, or first run ", alter_words(stream), " ADD",
                      masks_of_new_name(next, column));
}

Error too_many_paths_error(const record::Stream& stream, const record::Schema& next, const record::Column& column) {
    const std::string& old = earlier_name(stream, column);
    const std::string name = sql::quoted_if_needed(column.name), masks = masks_of_new_name(next, column);
    return make_error(Errc::conflict, "column ", old, " has ", sql::column_paths_max,
                      " paths, which is the limit, so it could not read events with the new name ", column.name,
                      ". Add a column for that name, and read coalesce(", sql::quoted_if_needed(old), ", ", name,
                      "): ", alter_words(stream), " ADD COLUMN ", name, ' ', column.declared_type(),
                      masks.empty() ? "" : concat("; ", alter_words(stream), " ADD", masks));
}

Error unread_name_error(const record::Stream& stream, const record::Column& column, std::string_view why) {
    const std::string& old = earlier_name(stream, column);
    const std::string name = sql::quoted_if_needed(column.name);
    // With earlier paths, that ADD FROM could change the values of stored events.
    const std::string keeping =
        !column.earlier_paths.empty()
            ? ""
            : concat(". If the senders keep the old name, confirm that with its path: ", alter_words(stream),
                     " RENAME COLUMN ", sql::quoted_if_needed(old), " TO ", name, ", ALTER COLUMN ", name, " ADD FROM ",
                     sql::quote_string(column.path_text));
    return make_error(Errc::conflict, "column ", old, " could not read events with the new name ", column.name,
                      ", because ", why, ". Remove that cause, or choose another name", keeping);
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

// Decides which members the columns read after some of them have got new names.
class NewNames {
  public:
    // `renamed` has the changes of `alter`, but not its new columns.
    NewNames(const Run& run, const record::Stream& stream, record::Schema renamed, sql::AlterStream& alter)
        : run_(run), stream_(stream), renamed_(std::move(renamed)), alter_(alter) {}

    Result<Warnings> add_clauses() {
        const bool is_mirror = !catalog::check_not_mirror(run_.context.catalog, stream_);
        for (const record::Column& column : renamed_.columns) {
            const int old = stream_.schema.numbered(column.number);
            if (old < 0 || stream_.schema.columns[static_cast<std::size_t>(old)].name == column.name ||
                column.path.empty() || column.has_path({}))
                continue;
            const record::ColumnPath path = sql::member_path(column.name);
            if (!is_mirror && !column.has_path(path.steps) && column.paths().size() >= sql::column_paths_max)
                return too_many_paths_error(stream_, renamed_, column);
            const std::string why = column.has_path(path.steps) ? "" : obstacle(column, path, is_mirror);
            if (why.empty())
                claimants_.push_back(&column);
            else
                TRY(warn(column, why, is_mirror));
        }
        if (is_mirror) return std::move(warnings_);
        for (const sql::AlterStream::NewColumn& added : alter_.columns)
            if (!added.names_source && renamed_.column(added.column.name) < 0) new_names_.push_back(added.column.name);
        while (TRY(drop_a_claim())) {
        }
        for (const record::Column& column : renamed_.columns)
            add_clause(column);
        for (sql::AlterStream::NewColumn& added : alter_.columns)
            if (std::ranges::count(new_names_, added.column.name) > 0) settle_new_column(added);
        return std::move(warnings_);
    }

  private:
    std::string obstacle(const record::Column& column, const record::ColumnPath& path, bool is_mirror) const {
        if (is_mirror) return "the table is a mirror, and its source goes on filling the column";
        if (record::has_now_default(column) && run_.context.catalog.snapshot()->format < since::now_default_with_paths)
            return "a column with DEFAULT now() can read only one member until the data format is raised";
        return sql::further_path_fault(column, path, renamed_.masks);
    }

    Status warn(const record::Column& column, const std::string& why, bool is_mirror) {
        const record::ColumnPath path = sql::member_path(column.name);
        warnings_.emplace_back(WarningCode::changed_values,
                               concat("column ", column.name, " goes on reading ", sql::source_text(column),
                                      ", and not ", sql::quote_string(path.text), ", because ", why));
        if (sql::is_masked(renamed_.masks, column) && count_masks_at(renamed_, path) == 0 && !is_mirror)
            return unmasked_name_error(stream_, renamed_, column, why);
        if (!is_mirror && goes_by_name(column)) return unread_name_error(stream_, column, why);
        return {};
    }

    // Whether senders would follow the rename: the column has read its own name, and the statement gives it no path.
    bool goes_by_name(const record::Column& column) const {
        const auto gives_path = [&column](const PathChange& change) {
            return (change.kind == PathChange::Kind::source || change.kind == PathChange::Kind::path) &&
                   sql::same_word(change.name, column.name);
        };
        return column.has_path(sql::member_path(earlier_name(stream_, column)).steps) &&
               std::ranges::none_of(alter_.changes, gives_path);
    }

    bool adds_path(const record::Column& column, const std::string& member) const {
        return std::ranges::any_of(alter_.changes, [&](const PathChange& change) {
            return change.kind == PathChange::Kind::path && sql::same_word(change.name, column.name) &&
                   change.to.column.has_path(sql::member_path(member).steps);
        });
    }

    // A column that does not read its own name was declared with its FROM, so it gives up nothing.
    // Neither does a column give up a path that the statement adds.
    std::vector<record::ColumnPath> later_paths(const record::Column& column) const {
        std::vector<record::ColumnPath> paths = column.paths();
        const record::ColumnPath own = sql::member_path(column.name);
        if (std::ranges::count(claimants_, &column) > 0 && !column.has_path(own.steps)) paths.push_back(own);
        if (std::ranges::count(paths, own) == 0) return paths;
        for (const record::Column* other : claimants_)
            if (other != &column && !adds_path(column, other->name)) std::erase(paths, sql::member_path(other->name));
        for (const std::string& name : new_names_)
            std::erase(paths, sql::member_path(name));
        return paths;
    }

    // Returns a column other than `own` that reads the member, or a part of it, in later events. Null: there is none.
    const record::Column* other_reader(const record::ColumnPath& member, const record::Column* own) const {
        for (const record::Column& other : renamed_.columns)
            for (const record::ColumnPath& read : later_paths(other))
                if (&other != own && !read.steps.empty() && sql::paths_overlap(read.steps, member.steps)) return &other;
        return nullptr;
    }

    // That column then keeps its old name, which may end the claim of another. False: all claims hold.
    Result<bool> drop_a_claim() {
        for (const record::Column* column : claimants_) {
            const record::ColumnPath path = sql::member_path(column->name);
            const record::Column* other = column->has_path(path.steps) ? nullptr : other_reader(path, column);
            if (other == nullptr) continue;
            TRY(warn(*column, concat("column ", other->name, " reads ", sql::source_text(*other)), false));
            std::erase(claimants_, column);
            return true;
        }
        return false;
    }

    void add_clause(const record::Column& column) {
        const std::vector<record::ColumnPath> had = column.paths(), paths = later_paths(column);
        if (paths == had) return;
        // Without earlier paths, the bytes of an event are still enough to read it, as copies need.
        const Result<bool> is_stored =
            paths.size() > had.size() ? StoredPaths(run_, stream_).has_value(paths.back()) : Result<bool>(true);
        const bool from_now = !is_stored || is_stored.value();
        for (const record::ColumnPath& path : paths) {
            if (!from_now || !sql::is_masked(renamed_.masks, column) || count_masks_at(renamed_, path) > 0) continue;
            std::string clear = warning_of_clear_values(StoredPaths(run_, stream_), stream_, column, path);
            if (!clear.empty()) warnings_.emplace_back(WarningCode::unmasked_values, std::move(clear));
        }
        PathChange& change = alter_.changes.emplace_back(
            PathChange{from_now ? PathChange::Kind::source : PathChange::Kind::path, column.name});
        change.from_now = from_now;
        sql::set_later_paths(change.to.column, from_now ? paths : std::vector{paths.back()});
    }

    void settle_new_column(sql::AlterStream::NewColumn& added) {
        const record::ColumnPath path = sql::member_path(added.column.name);
        // As in PostgreSQL, the values of a table's dropped column do not come back with a new column of its name.
        if (sql::is_keyless_table(renamed_) && renamed_.last_number > renamed_.columns.size() &&
            run_.context.catalog.snapshot()->format >= since::earlier_paths) {
            const Result<bool> is_stored = StoredPaths(run_, stream_).has_value(path);
            if (!is_stored || is_stored.value()) added.from_now = true;
        }
        for (const record::Column& other : renamed_.columns) {
            if (!other.has_path(path.steps)) continue;
            if (std::ranges::count(later_paths(other), path) == 0)
                added.from_now = true;
            else if (!stream_.is_table())
                warnings_.emplace_back(
                    WarningCode::changed_values,
                    concat("column ", added.column.name, " reads ", sql::quote_string(path.text), " as column ",
                           other.name, " does, so both show the same values. For a separate column, run ALTER STREAM ",
                           sql::quoted_if_needed(stream_.name), " ALTER COLUMN ",
                           sql::quoted_if_needed(added.column.name), " SET FROM '$.another_member'"));
        }
    }

    const Run& run_;
    const record::Stream& stream_;
    const record::Schema renamed_;
    sql::AlterStream& alter_;
    std::vector<const record::Column*> claimants_;  // the renamed columns that read their names
    std::vector<std::string> new_names_;            // of the new columns that do
    Warnings warnings_;
};

}  // namespace

std::optional<record::Schema> schema_after(const record::Stream& stream, const sql::AlterStream& alter) {
    const Result<sql::Statement> stored = sql::parse(stream.statement);
    const auto* create = stored ? std::get_if<sql::CreateStream>(&stored.value()) : nullptr;
    if (create == nullptr) return std::nullopt;
    Result<sql::CreateStream> next = sql::altered(*create, alter);
    return next ? std::optional(std::move(next.value().schema)) : std::nullopt;
}

Result<Warnings> add_paths_of_new_names(const Run& run, sql::AlterStream& alter) {
    const record::StreamPtr stream = run.context.catalog.snapshot()->stream(alter.name);
    const bool renames = std::ranges::count(alter.changes, PathChange::Kind::name, &PathChange::kind) > 0;
    if (stream == nullptr || stream->is_derived || (!renames && alter.columns.empty())) return Warnings();
    sql::AlterStream changes;
    changes.is_table = alter.is_table;
    // A CHECK may need a new column, and changes no path.
    std::ranges::copy_if(alter.changes, std::back_inserter(changes.changes),
                         [](const PathChange& change) { return change.kind != PathChange::Kind::check; });
    std::optional<record::Schema> renamed = schema_after(*stream, changes);
    if (!renamed) return Warnings();
    return NewNames(run, *stream, std::move(*renamed), alter).add_clauses();
}

Warnings warnings_of_new_paths(const Run& run, const sql::AlterStream& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(alter.name);
    const auto changes_path = [](const PathChange& change) {
        return change.kind == PathChange::Kind::source || change.kind == PathChange::Kind::path;
    };
    if (stream == nullptr || std::ranges::none_of(alter.changes, changes_path)) return {};
    const std::optional<record::Schema> next = schema_after(*stream, alter);
    if (!next) return {};
    Warnings warnings;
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
