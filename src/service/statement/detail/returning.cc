// RETURNING: what the columns of a stream will read in the events of a statement, with their defaults and masks.
#include "base/limits.h"
#include "base/reason.h"
#include "query/row_source.h"
#include "statement/detail/run.h"
#include "statement/detail/table_rows.h"
#include "statement/packed_values.h"

#include <algorithm>
#include <set>
#include <utility>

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

// Sets Request::returning.
Result<std::vector<query::QueryColumn>> returned_columns(const record::Stream& stream,
                                                         const std::vector<sql::ReturnedColumn>& returning,
                                                         Request& request) {
    std::vector<std::string> aliases;
    for (const sql::ReturnedColumn& item : returning) {
        const std::size_t count = !item.name.empty() ? 1 : stream.schema.columns.size() - (stream.is_table() ? 1 : 0);
        for (std::size_t c = 0; c < count; ++c) {
            request.returning.push_back(item.name.empty() ? stream.schema.columns[c].name : item.name);
            aliases.push_back(item.alias);
        }
        if (aliases.size() > 2 * limits::columns_max) return Error{Errc::too_large, "RETURNING lists too many columns"};
    }
    std::vector<query::QueryColumn> columns;
    for (const std::size_t place : TRY(returned_places(request, stream))) {
        const record::Column& column = stream.schema.columns[place];
        const std::string& alias = aliases[columns.size()];
        columns.push_back({alias.empty() ? column.name : alias, result_type(column)});
    }
    return columns;
}

}  // namespace

Result<std::vector<std::size_t>> returned_places(const Request& request, const record::Stream& stream) {
    std::vector<std::size_t> places;
    for (const std::string& name : request.returning) {
        const int place = stream.schema.column(name);
        if (place < 0)
            return with_reason(Reason::no_such_column, make_error(Errc::not_found, "no such column: ", name), name);
        places.push_back(static_cast<std::size_t>(place));
    }
    return places;
}

Error too_much_returned() {
    return {Errc::too_large, "RETURNING would give more than 16 MiB; change fewer rows at once"};
}

Outcome with_result(const Run& run, const std::string& target, const std::vector<sql::ReturnedColumn>& returning,
                    const char* count_name, const std::function<Outcome(const Run&)>& write) {
    if (returning.empty()) {
        Outcome outcome = write(run);
        if (outcome.summary && run.sink.columns({{count_name, "INTEGER"}}))
            (void)run.sink.row({store::Value::of(outcome.summary.value().rows)});
        return outcome;
    }
    const record::StreamPtr stream = TRY(writable_stream(run.context, run.caller, target));
    HeldRows held;
    Request request = run.request;
    request.held = &held;
    const std::vector<query::QueryColumn> columns = TRY(returned_columns(*stream, returning, request));
    Outcome outcome = write({run.context, run.caller, request, run.sink});
    if (!outcome.summary) return outcome;
    query::QuerySummary& summary = outcome.summary.value();
    const std::string values = std::move(held.returned);
    if (held.count > 0) {  // store_rows() writes its own audit row
        query::QuerySummary stored = TRY(store_rows(run, std::move(held)).summary);
        for (std::string& warning : summary.warnings)
            if (std::ranges::count(stored.warnings, warning) == 0) stored.warnings.push_back(std::move(warning));
        summary = std::move(stored);
    }
    std::vector<store::Value> row(columns.size());
    bool is_wanted = run.sink.columns(columns);
    for (WireReader in(values); is_wanted && in.ok() && !in.at_end(); is_wanted = run.sink.row(row))
        for (store::Value& value : row)
            value = unpack_value(in);
    return outcome;
}

Result<std::string> returned_values(const Run& run, const record::StreamPtr& stream, const std::string& lines,
                                    bool has_duplicates) {
    std::string values;
    const std::vector<std::size_t> places = TRY(returned_places(run.request, *stream));
    if (places.empty()) return values;
    const std::optional<replica::IngestRequest> decoded = TRY(run.context.decode(stream, lines));
    if (!decoded) return values;
    std::set<std::size_t> known;
    if (has_duplicates) known = TRY(stored_already(run.context, stream, lines));
    const record::DecodedEvents& events = *decoded->events;
    for (std::size_t row = 0; row < events.index.size(); ++row) {
        if (decoded->dry_run->first_row[row] != row || known.contains(events.index[row])) continue;
        for (const std::size_t place : places)
            pack_value(values, query::borrow(result_value(stream->schema, events.columns, place, row)));
        if (values.size() > HeldRows::bytes_max) return too_much_returned();
    }
    return values;
}

}  // namespace weir::statement
