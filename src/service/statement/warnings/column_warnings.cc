#include "statement/warnings/column_warnings.h"

#include "base/utf8.h"
#include "binder/tokens.h"
#include "planner/schema_columns.h"
#include "record/members.h"
#include "record/time_rule.h"
#include "record/written_values.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "statement/warnings/stored_members.h"

#include <algorithm>
#include <set>

namespace weir::statement {
namespace {

// Returns the SQL for what the event has where the column reads, or nothing if that cannot fail or is not known.
std::string sent_value_of(const record::Column& column) {
    if (!column.earlier_paths.empty()) return {};  // it depends on the event's offset
    if (column.source == record::ColumnSource::key)
        return column.header.empty()
                   ? "_key"
                   : concat("(iif(json_valid(_key), _key, NULL) ->> ", sql::quote_string(column.header), ")");
    if (column.source == record::ColumnSource::header) return "(_headers ->> " + sql::quote_string(column.header) + ")";
    if (column.source == record::ColumnSource::match)
        return sql::match_sql(
            column, "iif(json_valid(_value), _value, NULL) ->> " + sql::quote_string(column.match->member.text));
    if (column.source != record::ColumnSource::value) return {};
    std::string values;
    for (const record::ColumnPath& path : column.paths())
        append_all(values, "iif(json_valid(_value), _value, NULL) ->> ", sql::quote_string(path.text), ", ");
    values.resize(values.size() - 2);
    return concat(column.further_paths.empty() ? "(" : "coalesce(", values, ")");
}

// Returns a sentence that says how a column of numbers can read `example`, or nothing.
std::string advice_on_unread(const record::Column& column, const std::string& example) {
    const std::string type = column.declared_type();
    const bool has_fractions = type == "REAL" || type.starts_with("DECIMAL");
    if (!has_fractions && column.type != record::ColumnType::integer) return {};
    if (record::is_written_duration(example)) return concat("Make it TEXT again, and ", record::duration_advice, ". ");
    const std::string_view format = record::number_format_for(example);
    if (format.empty() || column.number_format != record::NumberFormat::plain) return {};
    return concat("To read such values, write TYPE ", has_fractions ? type : "REAL", " FORMAT '", format, "'. ");
}

// A path does not lead into a string, and a JSON column keeps a string as one. Only the first events are checked.
void warn_of_json_in_strings(const Run& run, const Request& request, const record::Stream& stream,
                             const record::Column& column, Warnings& warnings) {
    if (column.source != record::ColumnSource::value) return;
    std::string path = "$";
    for (const record::PathStep& step : column.path) {
        const bool is_last = &step == &column.path.back();
        if (is_last && column.type != record::ColumnType::json) return;
        path += step.index < 0 ? record::path_step_text(step.name) : concat("[", step.index, "]");
        const std::string quoted = sql::quote_string(path);
        const std::string text = concat("SELECT 1 FROM (SELECT iif(json_valid(_value), _value, NULL) AS event FROM ",
                                        sql::quoted_if_needed(stream.name), " LIMIT 1000) WHERE json_type(event, ",
                                        quoted, ") = 'text' AND substr(event ->> ", quoted,
                                        ", 1, 1) IN ('{', '[') AND json_valid(event ->> ", quoted, ") LIMIT 1");
        bool is_found = false;
        EachRow rows([&is_found](const std::vector<store::Value>& /*row*/) { is_found = true; });
        if (!read_rows({run.context, run.caller, request, rows}, run.context.queries, text, rows) || !is_found)
            continue;
        warnings.emplace_back(
            WarningCode::unreadable_value,
            concat("stored events have a string at ", path, " whose text is JSON. ",
                   is_last ? "As JSON it stays a string, so ->> finds no member in column "
                           : "A path does not lead into a string, so these events have NULL in column ",
                   column.name, ". Read the string as a TEXT column, and write x ->> 'member' in a query or a view"));
        return;
    }
}

// A serializer of the registry puts the schema's id in front of a key, so such a key is neither JSON nor text.
void warn_of_encoded_keys(const Run& run, const Request& request, const record::Stream& stream,
                          const record::Column& column, Warnings& warnings) {
    if (column.source != record::ColumnSource::key || column.header.empty()) return;
    const std::string subject = stream.name + "-key";
    EachRow rows([&](const std::vector<store::Value>& /*row*/) {
        warnings.emplace_back(WarningCode::unreadable_value,
                              concat("column ", column.name, " is NULL for keys that are encoded with the subject ",
                                     subject, ", because keys are not decoded; read that field from the value"));
    });
    const std::string text =
        concat("SELECT 1 FROM sys.schemas WHERE subject = ", sql::quote_string(subject), " LIMIT 1");
    (void)read_rows({run.context, run.caller, request, rows}, run.context.own_queries, text, rows);
}

// A changed column can hide values that it showed, so they are counted in all events. For a new column only the first
// and the recent events are read, so that the statement stays quick on a large stream.
void warn_of_misfits(const Run& run, const Request& request, const record::Stream& stream, const record::Column& column,
                     bool is_new, Warnings& warnings) {
    const std::string sent = sent_value_of(column), name = sql::quoted_if_needed(column.name);
    if (sent.empty() || column.type == record::ColumnType::json) return;
    const std::string from = " FROM " + sql::quoted_if_needed(stream.name);
    const std::string events = concat(from, " WHERE ", name, " IS NULL AND ", sent, " <> ''");
    std::string read = concat("SELECT ", name, " AS got, ", sent, " AS sent", from);
    if (is_new)
        read = concat("SELECT * FROM (", read, " LIMIT 2000) UNION ALL SELECT * FROM (", read,
                      " WHERE _append_time > ago('1h') LIMIT 2000)");
    EachRow rows([&](const std::vector<store::Value>& row) {
        const std::int64_t count = row.at(0).integer;
        if (count == 0 && is_new && column.declared_type() == "INTEGER" &&
            (stream.schema.lenient || stream.schema.keeps_all()))
            warnings.emplace_back(
                WarningCode::unreadable_value,
                concat("stream ", stream.name, " rejects no event for its values, so column ", column.name,
                       " will be NULL for a number such as 0.5. If a sender may write one, use REAL"));
        if (count == 0) return;
        const std::string example(cut_utf8(row.at(1).text, 40));
        warnings.emplace_back(
            WarningCode::unreadable_value,
            concat("column ", column.name, " cannot read ", is_new ? "some" : std::to_string(count),
                   count == 1 && !is_new ? " stored value" : " stored values", " as ", column.declared_type(),
                   ", such as '", example, "', and is NULL there. ", advice_on_unread(column, example),
                   "The events have not changed: SELECT _value", events));
    });
    const std::string text =
        concat("SELECT count(*), min(CAST(sent AS TEXT)) FROM (", read, ") WHERE got IS NULL AND sent <> ''");
    const auto ran = read_rows({run.context, run.caller, request, rows},
                               is_new ? run.context.own_queries : run.context.queries, text, rows);
    if (!ran && !is_new)
        warnings.emplace_back(WarningCode::unreadable_value,
                              concat("the values that column ", column.name, " cannot read were not counted (",
                                     ran.error().detail, "); to count them, run SELECT count(*)", events));
}

bool reads_same_values(const record::Column& a, const record::Column& b) {
    const auto format_of = [](const record::Column& column) {
        return column.time_rule ? concat(column.time_rule->format(), " ", column.time_rule->zone()) : std::string();
    };
    return a.declared_type() == b.declared_type() && a.number_format == b.number_format &&
           format_of(a) == format_of(b) && sent_value_of(a) == sent_value_of(b);
}

bool is_canonical_item(const sql::CreateStream& create, std::size_t column) {
    return create.query && column < create.query->items.size() &&
           sql::same_word(sql::first_word(create.query->items[column].value.sql), "json_canonical");
}

std::string json_key_text(const record::Column& column) {
    return concat("column ", column.name,
                  " is JSON, and as a key it is compared by its text, so a blank or another order of members makes a "
                  "second key; use its members as the key, or json_canonical() in a table AS SELECT");
}

}  // namespace

Warnings json_key_doubts(const sql::CreateStream& create) {
    Warnings doubts;
    for (const int c : create.primary_key)
        if (create.schema.columns[static_cast<std::size_t>(c)].declared_type() == "JSON" &&
            !is_canonical_item(create, static_cast<std::size_t>(c)))
            doubts.emplace_back(WarningCode::unmatched_key,
                                json_key_text(create.schema.columns[static_cast<std::size_t>(c)]) +
                                    ". To go by the text, make the column TEXT");
    return doubts;
}

Warnings warnings_of_columns(const sql::CreateStream& create, const record::Stream& stream) {
    Warnings warnings;
    const record::Schema& schema = stream.schema;
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        const record::Column& column = schema.columns[c];
        const int index = static_cast<int>(c);
        const bool is_key = index == schema.partition_by || std::ranges::count(schema.dedup_key, index) > 0 ||
                            std::ranges::count(stream.primary_key, index) > 0;
        if (is_key && column.declared_type() == "JSON" && !is_canonical_item(create, c))
            warnings.emplace_back(WarningCode::key_spelling, json_key_text(column));
        // A Kafka producer cannot be warned of such a value, so the author of the stream is.
        if (is_key && !create.query && column.is_exact() && column.precision != 0 && column.scale > 0)
            warnings.emplace_back(WarningCode::key_spelling,
                                  concat("column ", column.name, " is a key, so it does not round to the scale of ",
                                         column.declared_type(), ". A value with more places keeps them all"));
        if (c < create.schema.columns.size() && create.schema.columns[c].names_uuid &&
            column.subtype != record::Subtype::uuid)
            warnings.emplace_back(WarningCode::key_spelling,
                                  concat("column ", column.name,
                                         " is stored as TEXT, so a UUID in capitals is another value. "
                                         "To correct that, use ALTER COLUMN ... TYPE UUID"));
    }
    return warnings;
}

Warnings warnings_of_missed_values(const Run& run, const sql::AlterStream& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(alter.name);
    if (stream == nullptr || alter.is_table) return {};
    Request request = run.request;
    request.parameters.clear();
    request.on_read = nullptr;
    Warnings warnings;
    for (const sql::AlterStream::ColumnChange& change : alter.changes) {
        const int index = stream->schema.column(change.name);
        if (change.kind != sql::AlterStream::ColumnChange::Kind::type || index < 0) continue;
        const record::Column& column = stream->schema.columns[static_cast<std::size_t>(index)];
        const std::vector<ObjectId> readers = apply::readers_of_column(*present, *stream, column.name);
        const std::string sent = sent_value_of(column);
        if (readers.empty() || sent.empty()) continue;
        const std::string text =
            concat("SELECT CAST(", sent, " AS TEXT) FROM ", sql::quoted_name(stream->name), " WHERE ",
                   sql::quoted_name(column.name), " IS NULL AND ", sent, " <> '' LIMIT 1");
        std::string example;
        EachRow rows([&example](const std::vector<store::Value>& row) { example = cut_utf8(row.at(0).text, 40); });
        if (!read_rows({run.context, run.caller, request, rows}, run.context.queries, text, rows) || example.empty())
            continue;
        for (const auto& [name, flow] : present->views) {
            if (std::ranges::count(readers, flow->id) == 0) continue;
            warnings.emplace_back(
                WarningCode::left_out,
                concat(name, " has read values of column ", column.name, " such as '", example,
                       "' as NULL, and keeps those results. To include them, ",
                       flow->kind == apply::FlowKind::view
                           ? concat("run ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(name), " REBUILD")
                           : "drop it and create it again"));
        }
    }
    return warnings;
}

void warn_of_unread_values(const Run& run, const record::StreamPtr& before, const std::string& name, Outcome& outcome) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(name);
    if (!outcome.summary || !outcome.has_changed || stream == nullptr || stream->is_table()) return;
    const std::vector<record::Column>& columns = stream->schema.columns;
    std::vector<const record::Column*> earlier(columns.size());
    if (before != nullptr) {
        const std::vector<sql::ColumnFate> fates = sql::column_fates(before->schema, stream->schema, present->format);
        for (std::size_t c = 0; c < fates.size(); ++c)
            if (fates[c].index >= 0) earlier[static_cast<std::size_t>(fates[c].index)] = &before->schema.columns[c];
    }
    Request request = run.request;
    request.parameters.clear();
    request.on_read = nullptr;
    request.min_index = {{run.context.catalog.home().id(), outcome.summary.value().applied_index}};
    Warnings& warnings = outcome.summary.value().warnings;
    std::set<std::size_t> changed_columns;
    for (std::size_t c = 0; c < columns.size(); ++c) {
        if (earlier[c] != nullptr && reads_same_values(*earlier[c], columns[c])) continue;
        warn_of_encoded_keys(run, request, *stream, columns[c], warnings);
        if (before == nullptr) continue;
        changed_columns.insert(c);
        warn_of_json_in_strings(run, request, *stream, columns[c], warnings);
        warn_of_misfits(run, request, *stream, columns[c], earlier[c] == nullptr, warnings);
    }
    if (!changed_columns.empty()) warn_of_stored_members(run, *stream, changed_columns, warnings);
}

}  // namespace weir::statement
