#include "sql/flow_searches.h"

#include "base/ascii.h"
#include "base/semantics_rules.h"
#include "binder/search.h"
#include "binder/search_calls.h"
#include "binder/tokens.h"
#include "record/event_fields.h"
#include "sql/flow_reads.h"

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

// Calls `on(text, places)` for each expression over events.
Status for_each_view_text(auto& view, const auto& on) {
    Places unused;
    for (auto& join : view.joins)
        TRY(on(join.on.sql, join.on.places));
    for (auto& key : view.keys)
        TRY(on(key.sql, key.places));
    for (auto* items : {&view.items, &view.inner_aggregates}) {
        for (auto& item : *items) {
            TRY(on(item.argument_sql, item.places));
            TRY(on(item.second_sql, item.second_places));
            TRY(on(item.filter_sql, item.filter_places));
            TRY(on(item.computed_sql, unused));
        }
    }
    TRY(on(view.having_sql, unused));
    return on(view.where_sql, view.where_places);
}

using RecordColumns = std::span<const std::string_view>;  // the last ones of record_column_names

RecordColumns record_columns_of(std::string_view text, int semantics) {
    const std::vector<Token> names = names_in(text);
    const auto is_reader = [text](const Token& name) {
        return trimmed(text.substr(name.end())).starts_with('(') &&
               name.is_one_of(
                   {"weir_has_text", "weir_has_field", "event_field", "header_value", "log_level", "log_message"});
    };
    const auto is_part = [](const Token& name) {
        return static_cast<bool>(find_named(record::record_column_names, token_value(name)));
    };
    const RecordColumns all = record::record_column_names;
    if (std::ranges::any_of(names, is_reader) && std::ranges::any_of(names, is_part)) return all;
    const auto is_value = [](const Token& name) { return same_word(token_value(name), "_value"); };
    return all.last(
        (semantics == 0 || semantics >= since::value_without_search) && std::ranges::any_of(names, is_value) ? 1 : 0);
}

// Row views before SEMANTICS 8 never read records, although `WITH log_level(a)` in one looks like a call.
RecordColumns record_columns_of(const CreateView& view) {
    if (view.is_row_view && view.semantics != 0 && view.semantics < since::searches) return {};
    if (view.is_row_view) return record_columns_of(view.query.sql, view.semantics);
    std::string all;
    (void)for_each_view_text(view, [&all](const std::string& text, const Places&) {
        append_all(all, text, "\n");
        return Status();
    });
    return record_columns_of(all, view.semantics);
}

record::Stream add_record_columns(record::Stream stream, RecordColumns names) {
    record::Schema& schema = stream.schema;
    if (names.empty() || stream.is_table() || schema.has_record_columns()) return stream;
    schema.first_record_column = schema.columns.size();
    // No declared column has a number above INT32_MAX. Row views store these numbers, so each name keeps its own.
    auto number = static_cast<std::uint32_t>(INT32_MAX + record::record_column_names.size() - names.size());
    for (const std::string_view name : names) {
        record::Column& column = schema.columns.emplace_back();
        column.name = name;
        column.source = record::ColumnSource::key;  // so the decoder gets the whole record
        column.number = ++number;
    }
    return stream;
}

// Planners compare streams by their addresses, so each is made once.
FindStream finding_record_columns(const FindStream& find, RecordColumns names) {
    if (names.empty()) return find;
    return [find, names, made = std::make_shared<std::map<std::string, record::StreamPtr>>()](std::string_view name) {
        record::StreamPtr stream = find(name);
        if (stream == nullptr || stream->is_table()) return stream;
        record::StreamPtr& wider = (*made)[stream->name];
        if (wider == nullptr) wider = std::make_shared<const record::Stream>(add_record_columns(*stream, names));
        return wider;
    };
}

}  // namespace

Status write_searches(FlowQuery& query, const FindStream& find) {
    for (FlowQuery* select : query.selects()) {
        const std::vector<NamedShape> sources = flow_sources(select->stream, select->alias, select->joins, find);
        std::vector<Placed*> texts{&select->where, &select->delete_when};
        for (FlowItem& item : select->items)
            texts.push_back(&item.value);
        for (Join& join : select->joins)
            texts.push_back(&join.on);
        for (Placed* text : texts)
            TRY(write_searches(text->sql, text->places, sources, periods_of(query.semantics)));
    }
    return {};
}

Status write_searches(CreateView& view, const FindStream& find, int semantics) {
    const Periods periods = periods_of(view.semantics == 0 || view.is_semantics_implied ? semantics : view.semantics);
    TableShape last;
    const FindShape shapes = [&](std::string_view name) {
        const record::StreamPtr source = find(name);
        return source == nullptr ? nullptr : &(last = source_shape(*source));
    };
    view.query = TRY(write_searches(view.query, shapes, true, periods)).text;
    if (view.is_row_view) return {};
    const std::vector<NamedShape> sources = flow_sources(view.stream, view.alias, view.joins, find);
    return for_each_view_text(
        view, [&](std::string& text, Places& places) { return write_searches(text, places, sources, periods); });
}

FindStream with_record_columns(const FlowQuery& query, const FindStream& find) {
    return finding_record_columns(find, record_columns_of(query_text(query), query.semantics));
}

FindStream with_record_columns(const CreateView& view, const FindStream& find) {
    return finding_record_columns(find, record_columns_of(view));
}

record::Stream with_record_columns(const CreateView& view, record::Stream stream) {
    return add_record_columns(std::move(stream), record_columns_of(view));
}

}  // namespace weir::sql
