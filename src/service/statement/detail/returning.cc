// RETURNING: what the columns of a stream will read in the events of an INSERT, with their defaults and masks.
#include "base/limits.h"
#include "base/reason.h"
#include "record/exact_number.h"
#include "record/json_look_up.h"
#include "record/subtypes.h"
#include "statement/detail/run.h"
#include "statement/packed_values.h"

#include <set>

namespace weir::statement {
namespace {

// Returns the places of the events that the stream has already. An outcome lists only a few, so they are tried in
// parts.
Result<std::set<std::size_t>> stored_already(const Context& context, const record::StreamPtr& stream,
                                             std::string_view lines) {
    std::set<std::size_t> places;
    for (std::size_t first = 0; !lines.empty(); first += limits::answer_list_max) {
        std::size_t size = 0;
        for (std::size_t i = 0; i < limits::answer_list_max && size < lines.size(); ++i)
            size = lines.find('\n', size) + 1;
        const replica::IngestOutcome outcome = context.insert(stream, std::string(lines.substr(0, size)), {}, true);
        TRY(Status(outcome.status));
        for (const replica::DuplicateOf& duplicate : outcome.duplicate_of)
            places.insert(first + duplicate.index);
        lines.remove_prefix(size);
    }
    return places;
}

void pack_column(std::string& out, const record::Column& column, const record::ColumnBatch& batch, std::size_t place,
                 std::size_t row) {
    using store::Value;
    if (batch.columns[place].present[row] == 0) return pack_value(out, Value::null());
    if (column.type == record::ColumnType::real) return pack_value(out, Value::of(batch.real(place, row)));
    if (column.has_microseconds()) {
        const std::string time = record::format_microseconds(batch.columns[place].number[row]);
        return pack_value(out, Value::of(std::string_view(time)));
    }
    if (!record::is_sliced(column.type)) return pack_value(out, Value::of(batch.columns[place].number[row]));
    std::string text(batch.text(place, row));
    if (column.is_exact()) text = record::shown_decimal(text, {column.precision, column.scale});
    if (column.is_untyped && text.starts_with('"')) text = record::json_text_of({record::JsonPiece::Kind::text, text});
    pack_value(out, column.type == record::ColumnType::blob ? Value::of_blob(text) : Value::of(std::string_view(text)));
}

}  // namespace

Result<std::string> returned_values(const Run& run, const record::StreamPtr& stream, const std::string& lines,
                                    bool has_duplicates) {
    std::string values;
    std::vector<std::size_t> places;
    for (const std::string& name : run.request.returning) {
        const int place = stream->schema.column(name);
        if (place < 0)
            return with_reason(Reason::no_such_column, make_error(Errc::not_found, "no such column: ", name), name);
        places.push_back(static_cast<std::size_t>(place));
    }
    if (places.empty()) return values;
    const std::optional<replica::IngestRequest> decoded = TRY(run.context.decode(stream, lines));
    if (!decoded) return values;
    std::set<std::size_t> known;
    if (has_duplicates) known = TRY(stored_already(run.context, stream, lines));
    const record::DecodedEvents& events = *decoded->events;
    for (std::size_t row = 0; row < events.index.size(); ++row) {
        if (decoded->dry_run->first_row[row] != row || known.contains(events.index[row])) continue;
        for (const std::size_t place : places)
            pack_column(values, stream->schema.columns[place], events.columns, place, row);
        if (values.size() > HeldRows::bytes_max)
            return Error{Errc::too_large, "RETURNING would give more than 16 MiB; send fewer rows at once"};
    }
    return values;
}

}  // namespace weir::statement
