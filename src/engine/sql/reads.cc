#include "sql/reads.h"

#include "base/number_text.h"
#include "record/path.h"
#include "sql/binder/binder.h"
#include "sql/detail/edits.h"
#include "sql/member_reads.h"
#include "sql/row_plan.h"
#include "sql/search.h"
#include "sql/tokens.h"
#include "syntax/parser.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

namespace weir::sql {
namespace {

using By = ColumnRead::By;

// Flows before SEMANTICS 3 have SQLite's grammar, which takes a few more words for names.
Result<syntax::Parsed<syntax::Expr>> stored_expression(std::string_view text) {
    auto parsed = syntax::read_expression(text, syntax::Grammar::weir);
    if (parsed) return parsed;
    return syntax::read_expression(text, syntax::Grammar::sqlite);
}

TableShape with_new_names(TableShape shape, const Renaming& renaming) {
    for (auto& column : shape.columns)
        if (const std::string* name = renaming.new_name({shape.name, {}, column.first})) column.first = *name;
    return shape;
}

Error name_is_taken() {
    return {Errc::conflict, "the new name already means something else there"};
}

// Checks that a text reads, after the renaming, exactly the columns that it read before.
Status check_same_reads(std::vector<ColumnRead> before, const std::vector<ColumnRead>& after,
                        const Renaming& renaming) {
    for (ColumnRead& read : before)
        if (const std::string* name = renaming.new_name(read)) read.column = *name;
    const auto is_same = [](const ColumnRead& a, const ColumnRead& b) {
        return a.table == b.table && a.qualifier == b.qualifier && a.column == b.column && a.member == b.member;
    };
    if (std::ranges::equal(before, after, is_same)) return {};
    return name_is_taken();
}

std::vector<Edit> name_edits(const std::vector<ColumnRead>& reads, const Renaming& renaming) {
    std::vector<Edit> edits;
    for (const ColumnRead& read : reads) {
        const std::string* name = renaming.new_name(read);
        if (name == nullptr) continue;
        if (read.by == By::name)
            edits.push_back({Edit::Order::opens, read.name.from, read.name.to, quoted_if_needed(*name)});
        if (read.by == By::member)  // only the columns of `payload` can be named without it
            edits.push_back({Edit::Order::opens, read.name.from, read.name.from, quoted_if_needed(*name) + "."});
    }
    return edits;
}

// Returns the expression with the new names in the places of `reads`.
std::string with_names(std::string_view text, const std::vector<ColumnRead>& reads, const Renaming& renaming) {
    std::vector<Edit> edits = name_edits(reads, renaming);
    return apply_edits(text, 0, text.size(), edits).sql;
}

std::vector<NamedShape> with_new_names(std::span<const NamedShape> sources, const Renaming& renaming) {
    std::vector<NamedShape> later;
    later.reserve(sources.size());
    for (const NamedShape& source : sources)
        later.push_back({source.qualifier, with_new_names(source.shape, renaming)});
    return later;
}

// Returns the list of items that the star of `renamed` stands for.
std::string star_written_out(const std::vector<ColumnRead>& reads, const ColumnRead& renamed,
                             const Renaming& renaming) {
    std::vector<const ColumnRead*> own;
    for (const ColumnRead& read : reads)
        if (read.by == By::star && read.name == renamed.name) own.push_back(&read);
    const bool is_bare = renamed.name.to == renamed.name.from + 1 && own.front()->qualifier == own.back()->qualifier;
    std::string list;
    for (const ColumnRead* read : own) {
        const std::string* name = renaming.new_name(*read);
        append_all(list, list.empty() ? "" : ", ",
                   is_bare || read->qualifier.empty() ? "" : quoted_if_needed(read->qualifier) + ".",
                   name == nullptr ? "" : quoted_if_needed(*name) + " AS ", quoted_if_needed(read->column));
    }
    return list;
}

Result<std::string> renamed_query(std::string_view text, const FindShape& find, const Renaming& renaming,
                                  bool is_view) {
    const auto parsed = TRY(read_query(text, syntax::Grammar::weir));
    const std::vector<ColumnRead> before = binder::query_reads(parsed.tree, *parsed.root, find, is_view).columns;
    const bool has_using = std::ranges::count(before, By::join, &ColumnRead::by) > 0;
    std::vector<Edit> edits = name_edits(before, renaming);
    for (const ColumnRead& read : before) {
        if (renaming.new_name(read) == nullptr) continue;
        if (read.by == By::join || (read.by == By::star && has_using))
            return Error{Errc::conflict, "it joins with USING or NATURAL, which go by names: write ON"};
        if (!read.is_sure)
            return make_error(Errc::conflict, "it reads ", read.column,
                              " beside a table whose columns are not known here: write ", read.qualifier, ".",
                              read.column);
        if (read.by == By::star && std::ranges::count(edits, read.name.from, &Edit::from) == 0)
            edits.push_back(
                {Edit::Order::opens, read.name.from, read.name.to, star_written_out(before, read, renaming)});
    }
    keep_item_names(parsed.tree, edits, is_view);
    std::string renamed = apply_edits(text, 0, text.size(), edits).sql;
    TableShape last;
    const FindShape later = [&](std::string_view name) {
        const TableShape* shape = find(name);
        return shape == nullptr ? nullptr : &(last = with_new_names(*shape, renaming));
    };
    const auto again = TRY(read_query(renamed, syntax::Grammar::weir));
    TRY(check_same_reads(before, binder::query_reads(again.tree, *again.root, later, is_view).columns, renaming));
    return renamed;
}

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
            if (read.by == By::name && read.name.to == tree.end(value->span)) take(read, steps);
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

Result<Reads> query_reads(std::string_view text, const FindShape& find) {
    const auto parsed = TRY(read_query(text, syntax::Grammar::weir));
    return binder::query_reads(parsed.tree, *parsed.root, find, false);
}

std::vector<std::string> distinct_arguments(const CreateView& view) {
    std::vector<std::string> arguments;
    for (const auto* items : {&view.items, &view.inner_aggregates})
        for (const ViewItem& item : *items)
            if (item.aggregate == AggregateKind::count_distinct) arguments.push_back(item.argument_sql);
    if (!view.is_row_view) return arguments;
    const auto parsed = syntax::read_query(view.query.sql, syntax::Grammar::weir);
    if (!parsed) return arguments;
    for (const syntax::Expr& call : parsed.value().tree.exprs)
        if (call.is_distinct && !call.args.empty())
            arguments.emplace_back(parsed.value().tree.text(call.args[0]->span));
    return arguments;
}

std::optional<std::string> starred_source(std::string_view query) {
    if (!same_word(first_word(query), "SELECT")) return std::nullopt;  // VALUES may be long
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const syntax::Select& select = *parsed.value().root->selects[0];
    if (select.is_distinct || select.items[0].value != nullptr || !select.items[0].table.empty()) return std::nullopt;
    return select.items.size() == 1 && !select.from.empty() ? select.from[0].name : "";
}

Result<Reads> expression_reads(std::string_view text, std::span<const NamedShape> sources) {
    const auto parsed = TRY(stored_expression(text));
    return binder::expression_reads(parsed.tree, *parsed.root, sources);
}

std::optional<ColumnRead> copied_column(std::string_view text, std::span<const NamedShape> sources) {
    const auto parsed = stored_expression(text);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    const syntax::Expr& whole = parsed.value().root->bare();
    const Reads reads = binder::expression_reads(tree, whole, sources);
    if (reads.columns.size() != 1 || reads.columns[0].value != TextSpan{tree.begin(whole.span), tree.end(whole.span)})
        return std::nullopt;
    return reads.columns[0];
}

TableShape source_shape(const record::Stream& source) {
    TableShape shape = stream_shape(source.name, source.schema);
    if (!source.is_table()) return shape;
    shape.columns.resize(source.schema.columns.size() - 1);  // without _deleted
    shape.hidden = 0;
    return shape;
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
                    reads.push_back({shape.name, qualifier, shape.columns[c].first, By::star});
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

const std::string* Renaming::new_name(const ColumnRead& read) const {
    const bool is_of_it = !read.table.empty() && (read.table == table || read.table == changes_table);
    const Column* renamed = is_of_it ? find_named(columns, read.column, &Column::from) : nullptr;
    return renamed == nullptr ? nullptr : &renamed->to;
}

Result<std::string> renamed_in_expression(std::string_view text, std::span<const NamedShape> sources,
                                          const Renaming& renaming) {
    const Reads before = TRY(expression_reads(text, sources));
    std::string renamed = with_names(text, before.columns, renaming);
    const Reads after = TRY(expression_reads(renamed, with_new_names(sources, renaming)));
    TRY(check_same_reads(before.columns, after.columns, renaming));
    return renamed;
}

Result<std::string> renamed_in_query(std::string_view text, const FindShape& find, const Renaming& renaming) {
    return renamed_query(text, find, renaming, false);
}

Result<FlowQuery> renamed_in_flow(FlowQuery query, const FindStream& find, const Renaming& renaming) {
    for (FlowQuery* select : query.selects()) {
        const std::vector<NamedShape> sources = flow_sources(select->stream, select->alias, select->joins, find);
        for (std::string* text : texts_of(*select)) {
            std::string renamed = TRY(renamed_in_expression(*text, sources, renaming));
            if (query.is_from_topic && renamed != *text)
                return Error{Errc::conflict, "a table FROM TOPIC has the names of its stream"};
            *text = std::move(renamed);
        }
    }
    return query;
}

Result<CreateView> renamed_in_flow(CreateView view, const FindStream& find, const Renaming& renaming) {
    if (view.is_row_view) {
        view.query = {TRY(renamed_query(view.query.sql, finder_of(planned_shapes(view, find)), renaming, true))};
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
