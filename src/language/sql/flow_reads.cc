#include "sql/flow_reads.h"

#include "base/number_text.h"
#include "binder/binder.h"
#include "binder/stored_expression.h"
#include "binder/tokens.h"
#include "record/path.h"
#include "sql/flow_searches.h"
#include "sql/member_reads.h"
#include "sql/parse/view_aggregates.h"
#include "sql/row_plan.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::sql {
namespace {

// Returns which key or aggregate each item and each name in HAVING and in a computed column stands for.
std::vector<int> slots_named(const CreateView& view) {
    std::vector<int> slots;
    const auto add = [&slots](const std::vector<RowPiece>& pieces) {
        for (const RowPiece& piece : pieces)
            slots.insert(slots.end(), {piece.key, piece.aggregate});
    };
    for (const ViewItem& item : view.items) {
        slots.push_back(item.key);
        add(item.computed);
    }
    add(view.having);
    return slots;
}

// Whether a name in HAVING stands for an item of the view, and not for the column that is spelled like it.
bool names_item(const CreateView& view, const ColumnRead& read) {
    if (view.having.empty() || view.having[0].places.empty() || read.value != read.name) return false;
    const std::string_view name =
        std::string_view(view.having_sql).substr(read.name.from, read.name.to - read.name.from);
    const std::size_t place = view.having[0].places[0].second + read.name.from;
    const auto is_there = [place](const RowPiece& piece) {
        return !piece.places.empty() && piece.places[0].second == place;
    };
    const auto is_that_name = [name](const ViewKey& key) { return same_word(key.sql, name); };
    return std::ranges::any_of(view.having, is_there) && std::ranges::none_of(view.keys, is_that_name);
}

// Returns the expressions of a flow as its definition has them.
std::vector<std::string*> texts_of(FlowQuery& select) {
    std::vector<std::string*> texts{&select.where.sql, &select.delete_when.sql};
    for (FlowItem& item : select.items)
        texts.push_back(&item.value.sql);
    for (Join& join : select.joins)
        texts.push_back(&join.on.sql);
    std::erase_if(texts, [](const std::string* text) { return text->empty(); });
    return texts;
}

std::vector<std::string*> texts_of(CreateView& view) {
    std::vector<std::string*> texts{&view.having_sql, &view.where_sql};
    for (ViewKey& key : view.keys)
        if (key.kind == ViewKey::Kind::expression) texts.push_back(&key.sql);
    for (ViewItem& item : view.items)
        texts.insert(texts.end(), {&item.argument_sql, &item.second_sql, &item.filter_sql, &item.computed_sql});
    for (Join& join : view.joins)
        texts.push_back(&join.on.sql);
    std::erase_if(texts, [](const std::string* text) { return text->empty(); });
    return texts;
}

// `text` is one of the view's own.
Result<std::vector<ColumnRead>> reads_in_view(const CreateView& view, const std::string& text,
                                              std::span<const NamedShape> sources) {
    std::vector<ColumnRead> reads = TRY(expression_reads(text, sources)).columns;
    if (&text == &view.having_sql)
        std::erase_if(reads, [&view](const ColumnRead& read) { return names_item(view, read); });
    return reads;
}

// Returns the shapes that a row view was planned with: without the columns that its sources have gained since.
std::vector<TableShape> planned_shapes(const CreateView& view, const FindStream& find) {
    std::vector<TableShape> shapes;
    const FindStream wider = with_record_columns(view, find);
    const auto add = [&](const std::string& name) {
        const record::StreamPtr source = wider(name);
        if (source == nullptr) return;
        const TableShape now = source_shape(*source);
        TableShape& shape = shapes.emplace_back(TableShape{now.name, {}});
        for (const std::uint32_t number : planned_numbers(view, *source))
            if (const int column = source->schema.numbered(number); column >= 0)
                shape.columns.push_back(now.columns[static_cast<std::size_t>(column)]);
        if (source->schema.has_record_columns())
            shape.hidden = static_cast<std::size_t>(std::ranges::count_if(
                shape.columns, [](const auto& column) { return is_hidden_column(column.first); }));
    };
    add(view.stream);
    for (const Join& join : view.joins)
        add(join.name);
    return shapes;
}

FindShape finder_of(const std::vector<TableShape>& shapes) {
    return [&shapes](std::string_view name) { return find_named(shapes, name, &TableShape::name); };
}

// Returns the steps that the right side of -> stands for. None: it is no constant.
std::vector<record::PathStep> steps_of_member_key(const syntax::Expr& key) {
    if (key.kind == syntax::Kind::number) return {{"", leading_number<std::int32_t>(key.text)}};
    if (key.kind != syntax::Kind::string) return {};
    if (!key.text.starts_with('$')) return {{key.text, -1}};
    Result<std::vector<record::PathStep>> steps = record::parse_path(key.text);
    return steps ? std::move(steps).value() : std::vector<record::PathStep>();
}

bool takes_a_member(const syntax::Expr& value) {
    return value.args.size() == 2 &&
           (value.is(syntax::Op::member) || value.is(syntax::Op::member_value) || value.is_call("json_extract"));
}

// Calls `take` with the read of a column and a constant path in it, also for each shorter path that is written.
template <class Take>
void for_each_member(const syntax::Tree& tree, const Reads& reads, const Take& take) {
    for (const syntax::Expr& outer : tree.exprs) {
        std::vector<record::PathStep> steps;
        const syntax::Expr* value = &outer;
        for (; takes_a_member(*value); value = &value->args[0]->bare()) {
            const std::vector<record::PathStep> more = steps_of_member_key(value->args[1]->bare());
            if (more.empty()) break;
            steps.insert(steps.begin(), more.begin(), more.end());
        }
        if (steps.empty() || value->kind != syntax::Kind::column) continue;
        for (const ColumnRead& read : reads.columns)
            if (read.by == ColumnRead::By::name && read.name.to == tree.end(value->span)) take(read, steps);
    }
}

void add_member_reads(const syntax::Tree& tree, const Reads& reads, std::vector<MemberRead>& members) {
    for_each_member(tree, reads, [&members](const ColumnRead& read, const std::vector<record::PathStep>& steps) {
        members.push_back({read.table, read.column, steps});
    });
}

void add_path_reads(const syntax::Tree& tree, const Reads& reads, std::vector<MemberRead>& members) {
    std::map<const ColumnRead*, std::vector<record::PathStep>> longest;
    for_each_member(tree, reads, [&longest](const ColumnRead& read, const std::vector<record::PathStep>& steps) {
        if (steps.size() > longest[&read].size()) longest[&read] = steps;
    });
    for (const ColumnRead& read : reads.columns) {
        MemberRead& found = members.emplace_back(MemberRead{read.table, read.column, longest[&read]});
        if (!found.steps.empty() || read.member.empty()) continue;
        if (auto dotted = record::parse_path("$." + read.member)) found.steps = std::move(dotted).value();
    }
}

using AddMembers = void(const syntax::Tree&, const Reads&, std::vector<MemberRead>&);

void add_members_of(std::string_view text, std::span<const NamedShape> sources, AddMembers& add,
                    std::vector<MemberRead>& members) {
    const auto parsed = stored_expression(text);
    if (!parsed) return;
    const syntax::Tree& tree = parsed.value().tree;
    add(tree, binder::expression_reads(tree, *parsed.value().root, sources), members);
}

std::vector<MemberRead> members_of_flow(FlowQuery& query, const FindStream& find, AddMembers& add) {
    std::vector<MemberRead> members;
    for (FlowQuery* select : query.selects()) {
        const std::vector<NamedShape> sources = flow_sources(select->stream, select->alias, select->joins, find);
        for (const std::string* text : texts_of(*select))
            add_members_of(*text, sources, add, members);
    }
    return members;
}

std::vector<MemberRead> members_of_flow(CreateView& view, const FindStream& find, AddMembers& add) {
    std::vector<MemberRead> members;
    if (!view.is_row_view) {
        const std::vector<NamedShape> sources = flow_sources(view.stream, view.alias, view.joins, find);
        for (const std::string* text : texts_of(view))
            add_members_of(*text, sources, add, members);
    } else if (const auto parsed = read_query(view.query.sql, syntax::Grammar::weir)) {
        const syntax::Tree& tree = parsed.value().tree;
        const std::vector<TableShape> shapes = planned_shapes(view, find);
        add(tree, binder::query_reads(tree, *parsed.value().root, finder_of(shapes), true), members);
    }
    return members;
}

}  // namespace

std::vector<MemberRead> member_reads(FlowQuery query, const FindStream& find) {
    return members_of_flow(query, find, add_member_reads);
}

std::vector<MemberRead> member_reads(CreateView view, const FindStream& find) {
    return members_of_flow(view, find, add_member_reads);
}

std::vector<MemberRead> path_reads(FlowQuery query, const FindStream& find) {
    return members_of_flow(query, find, add_path_reads);
}

std::vector<MemberRead> path_reads(CreateView view, const FindStream& find) {
    return members_of_flow(view, find, add_path_reads);
}

std::vector<MemberRead> path_reads(std::string_view query, const FindShape& find) {
    std::vector<MemberRead> members;
    if (const auto parsed = read_query(query, syntax::Grammar::weir)) {
        const syntax::Tree& tree = parsed.value().tree;
        add_path_reads(tree, binder::query_reads(tree, *parsed.value().root, find, false), members);
    }
    return members;
}

std::vector<std::string> distinct_arguments(const CreateView& view) {
    std::vector<std::string> arguments;
    for (const auto* items : {&view.items, &view.inner_aggregates})
        for (const ViewItem& item : *items)
            if (takes_distinct(item.aggregate)) arguments.push_back(item.argument_sql);
    if (!view.is_row_view) return arguments;
    const auto parsed = syntax::read_query(view.query.sql, syntax::Grammar::weir);
    if (!parsed) return arguments;
    for (const syntax::Expr& call : parsed.value().tree.exprs)
        if ((call.is_distinct || counts_uniques(call)) && !call.args.empty())
            arguments.emplace_back(parsed.value().tree.text(call.args[0]->span));
    return arguments;
}

std::vector<NamedShape> flow_sources(const std::string& stream, const std::string& alias,
                                     const std::vector<Join>& joins, const FindStream& find) {
    const auto shape_of = [&find](const std::string& name) {
        const record::StreamPtr source = find(name);
        return source == nullptr ? TableShape() : source_shape(*source);
    };
    const TableShape each{"", {{"key", std::string(some_json)}, {"value", std::string(some_json)}, {"type", "TEXT"}}};
    std::vector<NamedShape> sources{{alias.empty() ? stream : alias, shape_of(stream)}};
    for (const Join& join : joins)
        sources.push_back({join.alias, join.kind == Join::Kind::each ? each : shape_of(join.name)});
    return sources;
}

Result<std::vector<ColumnRead>> flow_reads(const FlowQuery& query, const FindStream& find) {
    std::vector<ColumnRead> reads;
    FlowQuery own = query;
    for (FlowQuery* select : own.selects()) {
        const std::vector<NamedShape> sources = flow_sources(select->stream, select->alias, select->joins, find);
        for (const std::string* text : texts_of(*select))
            std::ranges::move(TRY(expression_reads(*text, sources)).columns, std::back_inserter(reads));
        for (const FlowItem& item : select->items) {
            for (const auto& [qualifier, shape] : sources) {
                if (!item.is_star || (!item.name.empty() && !same_word(item.name, qualifier))) continue;
                for (std::size_t c = 0; c + shape.hidden < shape.columns.size(); ++c)
                    reads.push_back({shape.name, qualifier, shape.columns[c].first, ColumnRead::By::star});
            }
        }
    }
    return reads;
}

Result<std::vector<ColumnRead>> flow_reads(const CreateView& view, const FindStream& find) {
    if (view.is_row_view) {
        const auto parsed = TRY(read_query(view.query.sql, syntax::Grammar::weir));
        return binder::query_reads(parsed.tree, *parsed.root, finder_of(planned_shapes(view, find)), true).columns;
    }
    std::vector<ColumnRead> reads;
    CreateView own = view;
    const std::vector<NamedShape> sources = flow_sources(view.stream, view.alias, view.joins, find);
    for (const std::string* text : texts_of(own))
        std::ranges::move(TRY(reads_in_view(own, *text, sources)), std::back_inserter(reads));
    return reads;
}

Result<FlowQuery> renamed_in_flow(FlowQuery query, const FindStream& find, const Renaming& renaming) {
    for (FlowQuery* select : query.selects()) {
        const std::vector<NamedShape> sources = flow_sources(select->stream, select->alias, select->joins, find);
        for (std::string* text : texts_of(*select)) {
            std::string renamed = TRY(renamed_in_expression(*text, sources, renaming));
            if (query.is_from_topic && renamed != *text)
                return Error{Errc::conflict, "a table FROM TOPIC has the names of its stream"};
            if (query.is_changes && renamed != *text) return Error{Errc::conflict, "its records have the old name"};
            *text = std::move(renamed);
        }
    }
    return query;
}

Result<CreateView> renamed_in_flow(CreateView view, const FindStream& find, const Renaming& renaming) {
    if (view.is_row_view) {
        view.query = {TRY(renamed_in_query(view.query.sql, finder_of(planned_shapes(view, find)), renaming, true))};
        return view;
    }
    const std::vector<NamedShape> sources = flow_sources(view.stream, view.alias, view.joins, find);
    for (std::string* text : texts_of(view))  // HAVING comes first, while the keys still have their old texts
        *text = text == &view.having_sql ? with_names(*text, TRY(reads_in_view(view, *text, sources)), renaming)
                                         : TRY(renamed_in_expression(*text, sources, renaming));
    // GROUP BY and HAVING can also name the items.
    const std::string text = definition(view);
    Result<CreateView> again = stored_view(text);
    if (!again || definition(again.value()) != text || slots_named(again.value()) != slots_named(view))
        return name_is_taken();
    return again;
}

}  // namespace weir::sql
