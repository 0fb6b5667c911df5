#include "statement/writing/copied_values.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "statement/writing/table_rows.h"

#include <tuple>

namespace weir::statement {

CopiedValues::CopiedValues(const record::Stream& source, const record::Stream& target)
    : source_(source), target_(target), as_copied_(source.schema) {
    for (std::size_t c = 0; c < as_copied_.columns.size(); ++c) {
        record::Column& column = as_copied_.columns[c];
        const int same = target.schema.column(column.name);
        if (same < 0 || (column.earlier_paths.empty() && column.earlier_defaults.empty())) continue;
        const record::Column& other = target.schema.columns[static_cast<std::size_t>(same)];
        if (column.source != record::ColumnSource::value || other.source != column.source) continue;
        // Values of two types cannot be compared, so then only the loss of the column's past counts.
        if (other.stored_type() == column.stored_type()) column = other;
        column.earlier_paths.clear();
        column.earlier_defaults.clear();
        compared_.push_back(c);
    }
}

Status CopiedValues::check(record::StoredEvent event) {
    padded_.assign(event.bytes).append(record::JsonDecoder::padding_bytes, '\0');
    event.bytes = std::string_view(padded_).substr(0, event.bytes.size());
    const auto read = [&](record::JsonDecoder& decoder, const record::Schema& schema) {
        batch_.reset(schema);
        decoder.decode_stored(schema, event, batch_);
        std::vector<query::OwnedValue> values;
        values.reserve(compared_.size());
        for (const std::size_t c : compared_)
            values.push_back(result_value(schema, batch_, c, 0));
        return values;
    };
    const std::vector<query::OwnedValue> stored = read(source_decoder_, source_.schema);
    const std::vector<query::OwnedValue> copied = read(copy_decoder_, as_copied_);
    const auto parts = [](const query::OwnedValue& one) { return std::tie(one.type, one.integer, one.real, one.text); };
    for (std::size_t i = 0; i < compared_.size(); ++i) {
        if (parts(stored[i]) == parts(copied[i])) continue;
        return make_error(Errc::conflict, "a copy keeps each event's bytes, so column ",
                          source_.schema.columns[compared_[i]].name, " would get other values in ", target_.name,
                          ": its name or DEFAULT in ", source_.name,
                          " has changed over time. Nothing was inserted. To copy the values, list the columns after "
                          "INSERT INTO ",
                          sql::quoted_if_needed(target_.name));
    }
    return {};
}

}  // namespace weir::statement
