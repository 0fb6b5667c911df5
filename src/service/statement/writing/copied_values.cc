#include "statement/writing/copied_values.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "statement/writing/table_rows.h"

#include <algorithm>
#include <tuple>

namespace weir::statement {
namespace {

// Returns `column` with its own type, but reading its value as `other` does.
record::Column reading_as(record::Column column, const record::Column& other) {
    column.source = other.source;
    column.header = other.header;
    column.match = other.match;
    column.path = other.path;
    column.further_paths = other.further_paths;
    column.default_sql = other.default_sql;
    column.default_keeps_null = other.default_keeps_null;
    column.earlier_paths.clear();
    column.earlier_defaults.clear();
    if (column.written_type() != other.written_type()) return column;
    if (other.time_rule == nullptr) column.time_rule = nullptr;
    if (other.number_format == record::NumberFormat::plain) column.number_format = other.number_format;
    return column;
}

auto way_of_reading(const record::Column& column) {
    return std::tie(column.source, column.header, column.path, column.further_paths, column.default_sql,
                    column.default_keeps_null, column.earlier_paths, column.earlier_defaults, column.time_rule,
                    column.number_format);
}

bool shows_whole_events(const record::Schema& schema) {
    return std::ranges::any_of(schema.columns, [](const record::Column& column) { return column.has_path({}); });
}

// Whether the two columns at this position have nothing else to do with the other stream's columns.
bool are_paired_by_position(const record::Schema& source, const record::Schema& target, std::size_t c) {
    if (c >= target.columns.size() || shows_whole_events(source) || shows_whole_events(target)) return false;
    const record::Column& other = target.columns[c];
    return other.source == record::ColumnSource::value && source.column(other.name) < 0 &&
           std::ranges::none_of(source.columns, [&other](const auto& one) { return one.has_path(other.path); });
}

}  // namespace

CopiedValues::CopiedValues(const record::Stream& source, const record::Stream& target)
    : source_(source), target_(target), as_copied_(source.schema) {
    for (std::size_t c = 0; c < as_copied_.columns.size(); ++c) {
        const record::Column& column = source.schema.columns[c];
        record::Column& copied = as_copied_.columns[c];
        if (const int same = target.schema.column(column.name); same >= 0) {
            const record::Column& other = target.schema.columns[static_cast<std::size_t>(same)];
            // A copy carries the record's time by itself.
            if (column.source == record::ColumnSource::timestamp || other.source == record::ColumnSource::timestamp)
                continue;
            copied = reading_as(column, other);
            if (way_of_reading(copied) != way_of_reading(column)) pairs_.push_back({.column = c});
        } else if (are_paired_by_position(source.schema, target.schema, c)) {
            copied = target.schema.columns[c];
            copied.default_sql.clear();
            copied.earlier_defaults.clear();
            copied.earlier_paths.clear();
            copied.number = column.number;
            if (as_copied_.event_time == static_cast<int>(c)) as_copied_.event_time = as_copied_.event_clock = -1;
            pairs_.push_back({.column = c, .is_by_position = true});
        }
    }
}

Status CopiedValues::check(record::StoredEvent event) {
    padded_.assign(event.bytes).append(record::JsonDecoder::padding_bytes, '\0');
    event.bytes = std::string_view(padded_).substr(0, event.bytes.size());
    const auto read = [&](record::JsonDecoder& decoder, const record::Schema& schema) {
        batch_.reset(schema);
        decoder.decode_stored(schema, event, batch_);
        std::vector<query::OwnedValue> values;
        values.reserve(pairs_.size());
        for (const Pair& pair : pairs_)
            values.push_back(result_value(schema, batch_, pair.column, 0));
        return values;
    };
    const std::vector<query::OwnedValue> stored = read(source_decoder_, source_.schema);
    const std::vector<query::OwnedValue> copied = read(copy_decoder_, as_copied_);
    const auto parts = [](const query::OwnedValue& one) { return std::tie(one.type, one.integer, one.real, one.text); };
    for (std::size_t i = 0; i < pairs_.size(); ++i) {
        Pair& pair = pairs_[i];
        pair.has_source_value |= stored[i].type != store::ValueType::null;
        pair.has_copied_value |= copied[i].type != store::ValueType::null;
        if (pair.is_by_position || parts(stored[i]) == parts(copied[i])) continue;
        return refusal(concat("column ", source_.schema.columns[pair.column].name, " would get other values in ",
                              target_.name, ", which lacks the FROM, DEFAULT, FORMAT or ZONE by which ", source_.name,
                              " reads them"));
    }
    return {};
}

Status CopiedValues::finish() const {
    for (const Pair& pair : pairs_)
        if (pair.is_by_position && pair.has_source_value && !pair.has_copied_value)
            return refusal(concat("column ", target_.schema.columns[pair.column].name, " of ", target_.name,
                                  " would get no values, and not those of ", source_.schema.columns[pair.column].name));
    return {};
}

Error CopiedValues::refusal(const std::string& why) const {
    std::vector<std::string> names;
    for (const record::Column& column : target_.schema.columns)
        if (column.source == record::ColumnSource::value) names.push_back(sql::quoted_if_needed(column.name));
    return make_error(Errc::conflict, "a copy keeps each event's bytes, so ", why,
                      ". Nothing was inserted. To copy the values by position, list the columns, as in INSERT INTO ",
                      sql::quoted_if_needed(target_.name), " (", join_with(names, ", "), ") SELECT ...");
}

}  // namespace weir::statement
