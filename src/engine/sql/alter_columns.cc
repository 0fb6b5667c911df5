// ALTER COLUMN, RENAME COLUMN and DROP COLUMN. A column is only a way to read events, so no stored byte changes.
#include "sql/alter_columns.h"

#include "record/time_rule.h"
#include "sql/detail/parsers.h"
#include "sql/reads.h"

#include <algorithm>

namespace weir::sql {
namespace {

using ChangeKind = AlterStream::ColumnChange::Kind;

std::vector<NamedShape> check_sources(const CreateStream& stream) {
    TableShape shape = stream_shape(stream.name, stream.schema);
    for (auto& column : shape.columns)  // a CHECK reads no members by their bare names
        column.second.clear();
    return {{stream.name, std::move(shape)}};
}

Status rename_in_checks(CreateStream& stream, const std::string& from, const std::string& to, std::int64_t position) {
    const std::vector<NamedShape> sources = check_sources(stream);
    for (record::Column& column : stream.schema.columns) {
        for (std::string* check : {&column.check_sql, &column.check_as_written}) {
            if (check->empty()) continue;
            auto renamed = renamed_in_expression(*check, sources, {stream.name, {{from, to}}});
            if (!renamed)
                return error_at(position, concat("the CHECK of column ", column.name, ": ", renamed.error().detail),
                                renamed.error().code);
            *check = std::move(renamed).value();
        }
    }
    return {};
}

// Empty: the column does not decide where an event is stored.
std::string role_of(const record::Schema& schema, int column) {
    if (column == schema.event_time) return "the EVENT TIME";
    if (std::ranges::count(schema.dedup_key, column) > 0) return "in the DEDUP KEY";
    return column == schema.partition_by ? "the column of PARTITIONS ... BY" : "";
}

Status drop_column(CreateStream& stream, int index, std::int64_t position) {
    record::Schema& schema = stream.schema;
    const std::string name = schema.columns[static_cast<std::size_t>(index)].name;
    if (schema.columns.size() == 1) return error_at(position, "a stream needs at least one column");
    const std::vector<NamedShape> sources = check_sources(stream);
    schema.columns.erase(schema.columns.begin() + index);
    stream.check_places.erase(stream.check_places.begin() + index);
    stream.default_places.erase(stream.default_places.begin() + index);
    for (const record::Column& other : schema.columns)
        if (!other.stated_check().empty() &&
            find_named(TRY(expression_reads(other.stated_check(), sources)).columns, name, &ColumnRead::column))
            return error_at(
                position,
                concat("the CHECK of column ", other.name, " reads ", name, ": drop or change that CHECK first"),
                Errc::conflict);
    for (int* later : {&schema.event_time, &schema.partition_by})
        if (*later > index) --*later;
    for (int& later : schema.dedup_key)
        if (later > index) --later;
    return {};
}

Result<ChangeKind> parse_change_kind(Cursor& cursor) {
    if (cursor.accept({"TYPE"}) || cursor.accept({"SET", "DATA", "TYPE"})) return ChangeKind::type;
    if (cursor.accept({"SET", "FROM"})) return ChangeKind::source;
    if (cursor.accept({"SET", "DEFAULT"}) || cursor.accept({"DROP", "DEFAULT"})) return ChangeKind::default_value;
    if (cursor.accept({"SET", "CHECK"}) || cursor.accept({"DROP", "CHECK"})) return ChangeKind::check;
    if (cursor.accept({"DROP", "NOT", "NULL"})) return ChangeKind::nullable;
    if (cursor.sees({"SET", "NOT", "NULL"}))
        return cursor.unsupported(
            "SET NOT NULL is not supported, because stored events may have no value; for new events, use SET CHECK "
            "(column IS NOT NULL)");
    return cursor.unexpected(
        {"TYPE", "SET FROM", "SET DEFAULT", "SET CHECK", "DROP DEFAULT", "DROP CHECK", "DROP NOT NULL"});
}

}  // namespace

Result<AlterStream::ColumnChange> parse_column_change(Cursor& cursor) {
    const Token& verb = cursor.next();
    (void)cursor.accept({"COLUMN"});
    AlterStream::ColumnChange change;
    change.if_exists = verb.is_word("DROP") && cursor.accept({"IF", "EXISTS"});
    const std::int64_t position = cursor.position();
    change.name = TRY(cursor.name("a column"));
    if (verb.is_word("RENAME")) {
        TRY(cursor.expect({"TO"}));
        change.kind = ChangeKind::name;
        change.to.column.name = TRY(cursor.name("the column's new name"));
    } else if (verb.is_word("ALTER")) {
        const bool has_value = !cursor.sees({"DROP"});
        change.kind = TRY(parse_change_kind(cursor));
        if (has_value) change.to = TRY(parse_column_part(cursor, change.kind, change.name));
    }
    change.to.position = position;
    return change;
}

Status change_column(CreateStream& stream, const AlterStream::ColumnChange& change) {
    record::Schema& schema = stream.schema;
    const int index = schema.column(change.name);
    if (index < 0 && change.if_exists) return {};
    if (index < 0) return error_at(change.to.position, stream.name + " has no column " + change.name);
    const auto c = static_cast<std::size_t>(index);
    record::Column& column = schema.columns[c];
    const record::Column before = column;
    const record::Column& to = change.to.column;
    switch (change.kind) {
        case ChangeKind::type:
            column.type = to.type;
            column.subtype = to.subtype;
            column.precision = to.precision;
            column.scale = to.scale;
            column.is_untyped = to.is_untyped;
            column.time_rule = to.time_rule;
            column.number_format = to.number_format;
            break;
        case ChangeKind::source:
            column.source = to.source;
            column.path = to.path;
            column.path_text = to.path_text;
            column.header = to.header;
            break;
        case ChangeKind::default_value:
            column.default_sql = to.default_sql;
            stream.default_places[c] = change.to.default_places;
            break;
        case ChangeKind::check:
            column.check_sql = to.check_sql;
            column.check_as_written = to.check_as_written;
            column.check_semantics = to.check_semantics;
            stream.check_places[c] = change.to.check_places;
            return {};
        case ChangeKind::nullable:
            column.not_null = false;
            break;
        case ChangeKind::name:
            if (const int other = schema.column(to.name); other >= 0 && other != index)
                return error_at(change.to.position, "there is a column " + to.name + " already");
            TRY(rename_in_checks(stream, before.name, to.name, change.to.position));
            column.name = to.name;
            return {};
        case ChangeKind::drop:
            break;
    }
    const std::string role = role_of(schema, index);
    if (!role.empty() && (change.kind == ChangeKind::drop || !reads_alike(before, column)))
        return error_at(change.to.position,
                        concat("column ", before.name, " is ", role,
                               ", which decides how events are stored. To change it, create a second "
                               "stream, SWAP the two, and INSERT the old events"),
                        Errc::conflict);
    return change.kind == ChangeKind::drop ? drop_column(stream, index, change.to.position) : Status();
}

bool reads_alike(const record::Column& a, const record::Column& b) {
    // With NOT NULL, the DEFAULT also stands in for what cannot be read.
    return a.stored_type() == b.stored_type() && a.path == b.path && a.source == b.source && a.header == b.header &&
           a.default_sql == b.default_sql && (a.not_null == b.not_null || a.default_sql.empty()) &&
           a.number_format == b.number_format &&
           (a.time_rule == b.time_rule || (a.time_rule && b.time_rule && b.time_rule->continues(*a.time_rule)));
}

std::vector<std::string> changed_columns(const record::Schema& from, const record::Schema& to) {
    std::vector<std::string> names;
    for (const record::Column& column : from.columns) {
        const auto now = std::ranges::find(to.columns, column.name, &record::Column::name);
        if (now == to.columns.end() || !reads_alike(column, *now)) names.push_back(column.name);
    }
    return names;
}

}  // namespace weir::sql
