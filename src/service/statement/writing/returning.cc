#include "statement/writing/returning.h"

#include "base/limits.h"
#include "base/reason.h"
#include "binder/reads.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "sql/flow.h"
#include "statement/packed_values.h"
#include "statement/writing/table_rows.h"

#include <algorithm>
#include <deque>
#include <utility>

namespace weir::statement {
namespace {

// A column with this name marks where the columns of a * end, because only the query knows how many there are.
constexpr std::string_view end_of_star = "end of star";

std::string matched_name(std::size_t place) {
    return concat("matched value ", place);
}

}  // namespace

Result<Returning> Returning::of(const Run& run, const sql::RowChange& change, Columns shown) {
    Returning out(change, std::move(shown));
    for (const sql::ReturnedItem& item : change.returning)
        for (const sql::ReturnedItem::Name& name : item.names)
            if (sql::same_word(name.path.back(), sql::deleted_column) &&
                sql::find_named(out.inputs_, sql::deleted_column, &query::QueryColumn::name) == nullptr)
                out.inputs_.push_back({std::string(sql::deleted_column), "BOOLEAN"});  // a table hides it
    if (!out.list_columns() && !change.from.text.empty()) TRY(out.find_matched_names(run));
    return out;
}

bool Returning::is_star_of_matches(const sql::ReturnedItem& item) const {
    return item.star && !change_.from.text.empty() && !sql::same_word(*item.star, change_.qualifier());
}

// If all items are plain columns of the target, this makes them the inputs and returns true. They need no query then.
bool Returning::list_columns() {
    if (change_.selection && !change_.selection->head.text.empty()) return false;
    const auto is_target = [this](const std::string& qualifier) {
        return qualifier.empty() ? change_.from.text.empty() : sql::same_word(qualifier, change_.qualifier());
    };
    Columns inputs, results;
    for (const sql::ReturnedItem& item : change_.returning) {
        std::span<const query::QueryColumn> meant;
        if (item.star && is_target(*item.star)) meant = std::span(inputs_).first(shown_count_);
        if (item.is_name()) {
            const std::vector<std::string>& path = item.names[0].path;
            const auto* column = sql::find_named(inputs_, path.back(), &query::QueryColumn::name);
            if (column != nullptr && path.size() <= 2 && is_target(path.size() == 2 ? path[0] : ""))
                meant = {column, 1};
        }
        if (meant.empty() || inputs.size() > 2 * limits::columns_max) return false;
        for (const query::QueryColumn& column : meant) {
            inputs.push_back(column);
            results.push_back({item.alias.value_or(column.name), sql::shown_type(column.type)});
        }
    }
    inputs_ = std::move(inputs);
    listed_ = std::move(results);
    return true;
}

// The binder says which names are the target's. The query that finds the rows resolves the others, or refuses them.
Status Returning::find_matched_names(const Run& run) {
    std::string text = "SELECT 1";
    std::vector<std::pair<std::int64_t, sql::TextSpan>> names;  // in the statement, and in `text`
    for (const sql::ReturnedItem& item : change_.returning) {
        for (const sql::ReturnedItem::Name& name : item.names) {
            append_all(text, ",", name.written.text);
            names.push_back({name.written.position, {text.size() - name.written.text.size(), text.size()}});
            matched_names_.insert(name.written.position);
        }
    }
    std::deque<sql::TableShape> shapes{sql::TableShape{"the target", {}}};  // no relation can have this name
    for (const query::QueryColumn& column : inputs_)
        shapes[0].columns.emplace_back(column.name, column.type);
    append_all(text, " FROM ", change_.from.text, ", ", sql::quoted_name(shapes[0].name), " AS ",
               sql::quoted_name(change_.qualifier()));
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    const Result<sql::Reads> reads = sql::query_reads(text, [&](std::string_view name) -> const sql::TableShape* {
        if (name == shapes[0].name) return &shapes[0];
        const record::StreamPtr source = visible->source(visible->declared_name(std::string(name)));
        return source == nullptr ? nullptr : &shapes.emplace_back(sql::source_shape(*source));
    });
    if (!reads) return Error{reads.error().code, reads.error().detail};
    for (const sql::ColumnRead& read : reads.value().columns) {
        const auto name =
            std::ranges::upper_bound(names, read.name.from, {}, [](const auto& one) { return one.second.to; });
        if (read.table != shapes[0].name || name == names.end()) continue;
        matched_names_.erase(name->first);
        if (read.name.from == name->second.from && read.by == sql::ColumnRead::By::name &&
            read.column != sql::deleted_column)
            unqualified_.insert(read.column);
    }
    return {};
}

void Returning::add_match_inputs(ComposedQuery& query) const {
    for (const sql::ReturnedItem& item : change_.returning) {
        if (is_star_of_matches(item)) query.add(", ", item.value, ", NULL AS ", sql::quoted_name(end_of_star));
        for (const sql::ReturnedItem::Name& name : item.names)
            if (matched_names_.contains(name.written.position)) query.add(", ", name.written);
    }
    for (const std::string& name : unqualified_)
        query.add(", ", sql::quoted_name(name), " IS NULL");
}

void Returning::add_items(ComposedQuery& query, std::span<const query::QueryColumn> matched) const {
    std::size_t next = 0;  // of `matched`
    const char* separator = "SELECT ";
    const auto begin_item = [&] { query.add(std::exchange(separator, ", ")); };
    for (const sql::ReturnedItem& item : change_.returning) {
        const bool has_target = item.star && (item.star->empty() || sql::same_word(*item.star, change_.qualifier()));
        for (std::size_t c = 0; has_target && c < shown_count_; ++c) {
            begin_item();
            query.add(sql::quoted_name(inputs_[c].name));
        }
        if (is_star_of_matches(item)) {
            std::size_t end = next;
            while (end < matched.size() && matched[end].name != end_of_star)
                ++end;
            for (; next + (has_target ? shown_count_ : 0) < end; ++next) {  // * ends with the target's old row
                begin_item();
                query.add(sql::quoted_name(matched_name(next)), " AS ", sql::quoted_name(matched[next].name));
            }
            next = end + 1;
        } else if (!has_target) {
            begin_item();
            std::optional<std::string> alias = item.alias;
            std::int64_t copied = item.value.position;
            for (const sql::ReturnedItem::Name& name : item.names) {
                if (!matched_names_.contains(name.written.position)) continue;
                if (!alias && item.is_name()) alias = matched[next].name;
                query.add(item.value.between(copied, name.written.position), sql::quoted_name(matched_name(next++)));
                copied = name.written.end();
            }
            query.add(item.value.between(copied, item.value.end()));
            if (!alias && !item.is_name() && !item.star) alias = item.value.text;
            if (alias) query.add(" AS ", sql::quoted_name(*alias));
        }
    }
}

Result<std::string> Returning::compute(const Run& run, std::string inputs,
                                       std::span<const query::QueryColumn> matched) {
    results_ = listed_;
    if (!listed_.empty()) return inputs;
    query::TableRows brought{brought_table, {}, {}};
    for (const query::QueryColumn& column : inputs_)
        brought.columns.emplace_back(column.name, column.type);
    for (std::size_t c = 0; c < matched.size(); ++c)
        brought.columns.emplace_back(matched_name(c), matched[c].type);
    for (WireReader in(inputs); in.ok() && !in.at_end();)
        for (query::OwnedValue& value : brought.rows.emplace_back(brought.columns.size()))
            value = query::own(unpack_value(in));
    const sql::Selection selection = change_.selection.value_or(sql::Selection());
    ComposedQuery query(change_);
    if (selection.head.text.empty()) add_items(query, matched);
    query.add(selection.head, " FROM ", brought_table, " AS ", sql::quoted_name(change_.qualifier()), " ",
              selection.order_by);
    if (!selection.limit.text.empty()) query.add(" LIMIT ", selection.limit);
    if (!selection.offset.text.empty())
        query.add(selection.limit.text.empty() ? " LIMIT -1" : "", " OFFSET ", selection.offset);
    std::string results;
    const auto take = [&results](const std::vector<store::Value>& row) {
        for (const store::Value& value : row)
            pack_value(results, value);
        return results.size() > HeldRows::bytes_max ? too_much_returned() : Status();
    };
    RowTaker rows(take, [&run] { return !run.context.stopping && run.sink.wanted(); });
    const query::QuerySummary summary = TRY(query.read(run, {}, &brought, rows));
    if (!change_.selection && summary.rows != std::ssize(brought.rows))
        return Error{Errc::unsupported, "RETURNING must give one row for each changed row"};
    results_ = std::move(rows.described);
    return results;
}

Result<std::vector<std::size_t>> returned_places(const Run& run, const record::Stream& stream) {
    std::vector<std::size_t> places;
    if (run.returning == nullptr) return places;
    for (const query::QueryColumn& column : run.returning->target_inputs()) {
        const std::string& name = column.name;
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

Outcome with_result(const Run& run, const sql::RowChange& change, const char* count_name,
                    const std::function<Outcome(const Run&)>& write) {
    if (const std::size_t count = parameters_before(change, INT64_MAX); count != run.request.parameters.size())
        return make_error(Errc::invalid_argument, "the statement has ", count, " parameters, but ",
                          run.request.parameters.size(), " values were given");
    if (change.returning.empty()) {
        Outcome outcome = write(run);
        if (outcome.summary && run.sink.columns({{count_name, "INTEGER"}}))
            (void)run.sink.row({store::Value::of(outcome.summary.value().rows)});
        return outcome;
    }
    const record::StreamPtr stream = TRY(writable_stream(run.context, run.caller, change.name));
    Returning::Columns shown;
    for (const record::Column& column : stream->schema.columns)
        if (!sql::is_staging_name(column.name)) shown.push_back({column.name, brought_type(column)});
    if (stream->is_table()) shown.pop_back();
    Returning returning = TRY(Returning::of(run, change, std::move(shown)));
    HeldRows held;
    Request request = run.request;
    if (request.held == nullptr) request.held = &held;
    Outcome outcome = write(
        {.context = run.context, .caller = run.caller, .request = request, .sink = run.sink, .returning = &returning});
    if (!outcome.summary || run.request.held != nullptr) return outcome;
    if (returning.results().empty()) TRY(returning.compute(run, {}));  // an INSERT without rows
    const Returning::Columns& columns = returning.results();
    query::QuerySummary& summary = outcome.summary.value();
    std::string values = std::move(held.returned);
    if (held.count > 0) {  // store_rows() writes its own audit row
        query::QuerySummary stored = TRY(store_rows(run, std::move(held)).summary);
        add_all(stored.warnings, summary.warnings);
        summary = std::move(stored);
        if (summary.rows == 0) values.clear();  // another client has just stored the same ids
    }
    std::vector<store::Value> row(columns.size());
    bool is_wanted = run.sink.columns(columns);
    for (WireReader in(values); is_wanted && in.ok() && !in.at_end(); is_wanted = run.sink.row(row))
        for (store::Value& value : row)
            value = unpack_value(in);
    return outcome;
}

Result<std::string> returned_values(const Run& run, const record::StreamPtr& stream, const std::string& lines) {
    std::string values;
    const std::vector<std::size_t> places = TRY(returned_places(run, *stream));
    if (places.empty() || lines.empty()) return values;
    const std::optional<replica::IngestRequest> decoded = TRY(run.context.decode(stream, lines));
    if (!decoded) return values;
    const record::DecodedEvents& events = *decoded->events;
    for (std::size_t row = 0; row < events.index.size(); ++row) {
        for (const std::size_t place : places)
            pack_value(values, query::borrow(result_value(stream->schema, events.columns, place, row)));
        if (values.size() > HeldRows::bytes_max) return too_much_returned();
    }
    return run.returning->compute(run, std::move(values));
}

}  // namespace weir::statement
