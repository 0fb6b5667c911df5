#include "statement/writing/row_events.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/reason.h"
#include "binder/doubts.h"
#include "binder/exact_types.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "record/exact_number.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "record/time_rule.h"
#include "sql/flow.h"
#include "statement/plans/sql_check.h"

#include <algorithm>
#include <cmath>

namespace weir::statement {
namespace {

using store::Value;
using store::ValueType;

Status add_member(EventMember& event, const record::Column& column, std::size_t value) {
    const auto refuse = [&column](const std::string& why) {
        return make_error(Errc::invalid_argument, "the column ", column.name, " cannot be written, because ", why,
                          ": list the columns after the name, and leave it out");
    };
    if (column.source == record::ColumnSource::match)
        return make_error(Errc::invalid_argument, "the column ", column.name, " cannot be written, because it is FROM ",
                          column.path_text, ": leave it out, and insert the whole text that it is read from");
    if (column.source != record::ColumnSource::value) return refuse("it is FROM " + column.path_text);
    EventMember* at = &event;
    for (const record::PathStep& step : column.path) {
        if (step.index >= 0) return refuse("it reads an element of an array");
        if (at->column != nullptr) break;
        const auto found = std::ranges::find(at->members, step.name, &EventMember::name);
        at = found != at->members.end() ? &*found : &at->members.emplace_back(EventMember{step.name});
    }
    if (at->column != nullptr || !at->members.empty()) return refuse("its path overlaps that of another column");
    at->column = &column;
    at->value = value;
    return {};
}

// Reads the spellings of a number that SQL has and JSON lacks: +1, .5 and 5.
std::optional<record::ExactNumber> number_only_in_sql(std::string_view text) {
    const bool is_one = text.starts_with('+') || text.starts_with('.') || text.starts_with("-.") || text.ends_with('.');
    return is_one ? record::ExactNumber::parse(text) : std::nullopt;
}

// Returns a time in the FORMAT of its column, if the column reads that text as the same time.
std::optional<std::string> in_time_format(const record::Column& column, const std::string& type, const Value& value) {
    const record::TimeRule* rule = column.time_rule.get();
    if (rule == nullptr || rule->format().empty() || column.written_type() != record::ColumnType::timestamp)
        return std::nullopt;
    std::optional<std::int64_t> us;
    if (type == "TIMESTAMP" && value.type == ValueType::integer && record::is_calendar_time(value.integer))
        us = value.integer * 1000;
    if (type == record::microseconds_type && value.type == ValueType::text) us = record::parse_microseconds(value.text);
    if (!us) return std::nullopt;
    const std::int64_t ms = record::floor_milliseconds(*us);
    std::string text = rule->write(ms, *us - ms * 1000);
    if (rule->read(text) != ms || (column.has_microseconds() && record::microseconds_of(text, ms) != *us))
        return std::nullopt;
    return text;
}

// `type`: of the query's column.
void append_inserted(std::string& out, const record::Column& column, const std::string& type, const Value& value,
                     const std::optional<record::SessionZone>& zone) {
    if (const auto time = in_time_format(column, type, value)) return append_json_string(out, *time);
    const bool is_boolean = type == "BOOLEAN" || column.type == record::ColumnType::boolean;
    const record::ColumnType written = column.written_type();
    const bool is_number = written == record::ColumnType::integer || written == record::ColumnType::real;
    const bool is_json = column.type == record::ColumnType::json && (!column.is_untyped || type == "JSON");
    switch (value.type) {
        case ValueType::null:
            out += "null";
            return;
        case ValueType::integer:
            if (type == "TIMESTAMP" && !is_number)
                return append_json_string(out, record::format_rfc3339(value.integer));
            if (is_boolean && !is_number && (value.integer == 0 || value.integer == 1))
                out += value.integer == 1 ? "true" : "false";
            else
                out += std::to_string(value.integer);
            return;
        case ValueType::real:
            return append_json_real(out, value.real);
        case ValueType::text:
            if (sql::is_decimal_type(type)) return append_all(out, value.text);
            if (const auto ms = type == record::microseconds_type ? record::parse_time(value.text) : std::nullopt)
                return is_number ? append_all(out, *ms) : append_json_string(out, value.text);
            if (is_number && column.number_format == record::NumberFormat::plain)
                if (const auto number = number_only_in_sql(value.text)) return append_all(out, number->digits());
            if (zone && written == record::ColumnType::timestamp && column.time_rule == nullptr && !column.is_local)
                if (const auto time = zone->with_offset(value.text)) return append_json_string(out, *time);
            if (!is_json || !record::is_json(value.text)) return append_json_string(out, value.text, JsonStyle::stored);
            out += record::compact_json(value.text);
            return;
        case ValueType::blob:
            return append_json_string(out, to_base64(value.text));
    }
}

// Recurses as deep as a path is long.
void append_event(std::string& out, const EventMember& at, const std::vector<query::QueryColumn>& types,
                  const std::vector<Value>& row, const std::vector<std::size_t>& omitted,
                  const std::optional<record::SessionZone>& zone) {
    if (at.column != nullptr) return append_inserted(out, *at.column, types[at.value].type, row[at.value], zone);
    out += '{';
    for (const EventMember& member : at.members) {
        if (member.column != nullptr && std::ranges::count(omitted, member.value) > 0) continue;
        append_comma(out);
        append_json_string(out, member.name);
        out += ':';
        append_event(out, member, types, row, omitted, zone);
    }
    out += '}';
}

}  // namespace

Result<RowEvents> RowEvents::make(const record::Stream& stream, const std::vector<std::string>& names,
                                  const std::string& time_zone) {
    const record::Schema& schema = stream.schema;
    RowEvents events;
    const std::size_t count = !names.empty() ? names.size() : schema.columns.size() - (stream.is_table() ? 1 : 0);
    for (std::size_t i = 0; i < count; ++i) {
        const int column = names.empty() ? static_cast<int>(i) : schema.column(names[i]);
        if (column < 0)
            return with_reason(Reason::no_such_column,
                               make_error(Errc::invalid_argument, stream.name, " has no column ", names[i]), names[i]);
        events.columns_.push_back(&schema.columns[static_cast<std::size_t>(column)]);
        TRY(add_member(events.event_, *events.columns_.back(), i));
    }
    events.alter_ = concat(stream.is_table() ? "ALTER TABLE " : "ALTER STREAM ", sql::quoted_if_needed(stream.name));
    if (!time_zone.empty()) events.zone_ = TRY(record::SessionZone::of(time_zone));
    return events;
}

void RowEvents::find_days(const Context& context, const std::string& query, std::span<const std::size_t> places,
                          const query::TableRows* brought) {
    if (std::ranges::count(columns_, record::Subtype::interval, &record::Column::subtype) == 0) return;
    SqlCheck check(context);
    const sql::TableShape own =
        brought == nullptr ? sql::TableShape() : sql::TableShape{brought->name, brought->columns};
    const auto types = sql::exact_column_types(
        query, [&](std::string_view name) { return name == own.name ? &own : check.relations.find(name); });
    for (std::size_t c = 0; types && c < columns_.size(); ++c) {
        const std::size_t place = c < places.size() ? places[c] : c;
        if (columns_[c]->subtype == record::Subtype::interval && place < types.value().size() &&
            sql::is_days_type(types.value()[place]))
            days_.push_back(c);
    }
}

Warnings RowEvents::doubts(const std::vector<query::QueryColumn>& types, std::span<const std::size_t> places) const {
    Warnings all;
    for (std::size_t c = 0; c < (places.empty() ? columns_.size() : places.size()); ++c) {
        const std::size_t place = places.empty() ? c : places[c];
        if (place >= types.size()) continue;
        if (auto doubt =
                sql::binder::assignment_doubt(columns_[c]->name, sql::shape_type(*columns_[c]), types[place].type))
            all.push_back(std::move(*doubt));
    }
    return all;
}

Status RowEvents::check_nulls(const std::vector<Value>& row, const std::vector<std::size_t>& omitted) const {
    CHECK(row.size() == columns_.size());
    const auto deletes = [&] {  // then only the key counts
        const auto marker = std::ranges::find(columns_, sql::deleted_column, &record::Column::name);
        if (marker == columns_.end()) return false;
        const Value& value = row[static_cast<std::size_t>(marker - columns_.begin())];
        return value.integer != 0 || value.text.starts_with('t');
    };
    for (std::size_t c = 0; c < row.size(); ++c) {
        if (row[c].type != ValueType::null) continue;
        const record::Column& column = *columns_[c];
        if (column.default_sql.empty() || (column.default_keeps_null && !column.not_null) ||
            std::ranges::binary_search(omitted, c) || deletes())
            continue;
        const std::string name = sql::quoted_if_needed(column.name);
        return with_reason(
            Reason::null_violation,
            make_error(Errc::invalid_argument, "column ", name, " cannot take NULL, because ",
                       column.not_null ? "it is NOT NULL" : "its DEFAULT would replace it",
                       ". To get the default, write DEFAULT or leave the column out",
                       column.not_null ? ""
                                       : concat(". To store NULL, first run ", alter_, " ALTER COLUMN ", name,
                                                " SET DEFAULT (", column.default_sql, ") IF ABSENT")));
    }
    return {};
}

Status RowEvents::check_empty_texts(const std::vector<Value>& row) const {
    CHECK(row.size() == columns_.size());
    for (std::size_t c = 0; c < row.size(); ++c) {
        if (row[c].type != ValueType::text || !row[c].text.empty() || columns_[c]->is_untyped) continue;
        const std::string type = sql::shown_type(sql::shape_type(*columns_[c]));
        if (type == "TEXT" || type == "JSON" || type == "BLOB") continue;
        return with_reason(Reason::invalid_value,
                           make_error(Errc::invalid_argument, "column ", columns_[c]->name, " is ", type,
                                      ", and cannot take an empty text. For no value, write NULL or nullif(x, ''). "
                                      "In COPY, leave out the quotes, or add the option (NULL '')"));
    }
    return {};
}

void RowEvents::append(std::string& lines, const std::vector<query::QueryColumn>& types, const std::vector<Value>& row,
                       const std::vector<std::size_t>& omitted) const {
    constexpr std::int64_t ms_a_day = 86'400'000;
    std::vector<Value> converted = days_.empty() ? std::vector<Value>() : row;
    for (const std::size_t place : days_)
        if (row[place].is_number()) converted[place] = Value::of(std::round(row[place].as_double() * ms_a_day));
    append_event(lines, event_, types, days_.empty() ? row : converted, omitted, zone_);
    lines += '\n';
}

}  // namespace weir::statement
