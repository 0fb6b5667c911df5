#include "sql/alter_view.h"

#include "base/reason.h"
#include "base/text.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "sql/origin.h"
#include "sql/parse/parsers.h"
#include "sql/parse/view_aggregates.h"
#include "sql/row_plan.h"
#include "sql/same_definition.h"
#include "sql/same_sql.h"
#include "syntax/parser.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

namespace weir::sql {
namespace {

Error no_view_column(const CreateView& view, const std::string& column) {
    std::string names;
    for (const ViewItem& item : view.items)
        append_all(names, names.empty() ? ". Its columns are " : ", ", quoted_if_needed(item.name));
    return with_reason(Reason::no_such_column,
                       make_error(Errc::invalid_argument, view.name, " has no column ", column, names), column);
}

Error view_has_column(const CreateView& view, const std::string& column) {
    return with_reason(Reason::duplicate_column,
                       make_error(Errc::invalid_argument, view.name, " already has a column ", column));
}

std::optional<std::size_t> item_index(const CreateView& view, std::string_view column) {
    const ViewItem* const item = find_named(view.items, column, &ViewItem::name);
    return item == nullptr ? std::nullopt : std::optional(static_cast<std::size_t>(item - view.items.data()));
}

void set_history(CreateView& view, ViewColumnHistory history) {
    std::erase_if(view.histories, [&history](const auto& one) { return same_word(one.name, history.name); });
    if (history.first_name == history.name) history.first_name.clear();
    if (!history.first_name.empty() || history.revision > 0) view.histories.push_back(std::move(history));
}

// A column may have the name that a renamed one had first. It is another column all the same.
void separate_first_names(CreateView& view) {
    for (const ViewItem& item : view.items) {
        ViewColumnHistory history = history_of(view, item.name);
        if (!history.first_name.empty()) continue;
        history.first_name = item.name;
        while (find_named(view.histories, history.first_name, &ViewColumnHistory::first_name) != nullptr)
            history.first_name += '+';
        set_history(view, std::move(history));
    }
}

// Parses the edited definition, so that its aggregates and computed columns fit its text again.
Result<CreateView> parsed_again(const CreateView& view) {
    Result<CreateView> parsed = stored_view(definition(view));
    if (parsed && parsed.value().is_row_view == view.is_row_view) return parsed;
    // The parser takes a text that is no valid grouping for a row view.
    if (parsed)
        return make_error(Errc::invalid_argument, "with these columns, ", view.name,
                          " would be invalid: its HAVING must not name a dropped column, and a new column can only "
                          "use terms of GROUP BY and the aggregates ",
                          aggregate_names,
                          view.semantics >= since::unique_counts
                              ? ""
                              : concat(". But ", needs_semantics("hll() or uniq()", since::unique_counts),
                                       ", which CREATE OR REPLACE can give the view"));
    return make_error(parsed.error().code, "with these columns, ", view.name,
                      " would be invalid: ", parsed.error().detail);
}

// Calls `on_name` for the unqualified names outside of calls. Only those can stand for a column of the result.
void for_each_bare_name(const syntax::Expr* expression, std::string_view name, const auto& on_name) {
    if (expression == nullptr) return;
    walk(*expression, [&](const syntax::Expr& part) {
        if (part.kind == syntax::Kind::column && part.path.size() == 1 && same_word(part.path[0].text, name))
            on_name(part);
        return part.kind != syntax::Kind::call;
    });
}

// ---- A view that groups a stream

std::vector<std::pair<int, int>> slots_in_having(const CreateView& view) {
    std::vector<std::pair<int, int>> slots;
    slots.reserve(view.having.size());
    for (const RowPiece& piece : view.having)
        slots.emplace_back(piece.key, piece.aggregate);
    return slots;
}

// The pieces of HAVING begin where a name stands for a column. A term of GROUP BY goes before a column of its name.
Status rename_in_having(CreateView& view, const AlterView::Renamed& renamed) {
    const auto is_term = [&renamed](const ViewKey& key) { return same_word(key.sql, quoted_if_needed(renamed.from)); };
    if (view.having.empty() || std::ranges::any_of(view.keys, is_term)) return {};
    const auto having = TRY(read_expression(view.having_sql, syntax::Grammar::weir));
    const std::size_t first = view.having[0].places.at(0).second;
    std::vector<Edit> edits;
    for (const syntax::Expr& part : having.tree.exprs) {
        const auto begins_there = [&](const RowPiece& piece) {
            return !piece.places.empty() && piece.places[0].second == first + having.tree.begin(part.span);
        };
        if (part.path.size() == 1 && same_word(part.path[0].text, renamed.from) &&
            std::ranges::any_of(view.having, begins_there))
            edits.push_back(replacing(having.tree, part.span, quoted_if_needed(renamed.to)));
    }
    view.having_sql = apply_edits(view.having_sql, 0, view.having_sql.size(), edits).sql;
    return {};
}

// A bound of the window is a term of GROUP BY as soon as a column shows it, so the term goes with the column.
void drop_item(CreateView& view, std::size_t index) {
    const int key = view.items[index].key;
    view.items.erase(view.items.begin() + static_cast<std::ptrdiff_t>(index));
    const auto is_bound = [](const ViewKey& term) { return term.kind != ViewKey::Kind::expression; };
    if (key + 1 == std::ssize(view.keys) && std::ranges::count_if(view.keys, is_bound) == 2 &&
        is_bound(view.keys.back()) && std::ranges::count(view.items, key, &ViewItem::key) == 0)
        view.keys.pop_back();
}

// Returns the aggregates that a column is made of.
std::vector<const ViewItem*> aggregates_of(const CreateView& view, const ViewItem& column) {
    if (column.is_aggregate) return {&column};
    std::vector<const ViewItem*> all, own;
    for (const auto* items : {&view.items, &view.inner_aggregates})
        for (const ViewItem& item : *items)
            if (item.is_aggregate) all.push_back(&item);
    for (const RowPiece& piece : column.computed)
        if (piece.aggregate >= 0) own.push_back(all.at(static_cast<std::size_t>(piece.aggregate)));
    return own;
}

bool has_had_from_start(const CreateView& old, const CreateView& next, const ViewItem& aggregate) {
    const auto is_it = [&](const ViewItem& item) {
        return item.is_aggregate && item.revision == 0 && has_same_expression(old, item, next, aggregate);
    };
    return std::ranges::any_of(old.items, is_it) || std::ranges::any_of(old.inner_aggregates, is_it);
}

// A new column reads either only old aggregates or only its own, so all of them cover the same events.
void date_new_columns(CreateView& next, const CreateView& old, const std::vector<std::string>& added,
                      bool has_all_state) {
    for (const std::string& name : added) {
        const ViewItem& item = *find_named(next.items, name, &ViewItem::name);
        const auto is_old = [&](const ViewItem* aggregate) { return has_had_from_start(old, next, *aggregate); };
        if (item.key >= 0 || (has_all_state && std::ranges::all_of(aggregates_of(next, item), is_old))) continue;
        set_history(next, {name, {}, next.revision});
    }
}

// ---- A row view

// Returns the items of its SELECT, which are its columns. Errors: unsupported.
Result<const syntax::Select*> columns_select(const CreateView& view, const syntax::Query& query) {
    const syntax::Select* const select = query.selects.front();
    if (std::ranges::count(select->items, nullptr, &syntax::Item::value) == 0) return select;
    return make_error(Errc::unsupported, view.name,
                      " has a * among its columns: use CREATE OR REPLACE MATERIALIZED VIEW, and list them");
}

// Returns the tokens of the item with its alias.
TokenSpan with_alias(const syntax::Tree& tree, const syntax::Item& item) {
    const std::size_t words = !item.alias ? 0 : tree.tokens[item.span.last].is_word("AS") ? 2 : 1;
    return {item.span.first, item.span.last + words};
}

bool is_column_named(const syntax::Item& item, std::string_view name) {
    return item.value->kind == syntax::Kind::column && item.value->path.back().text == name;
}

// A refreshed view keeps its query. The new name goes into the list of columns after the view's name.
void rename_in_refreshed(CreateView& view, std::size_t index, const AlterView::Renamed& renamed) {
    std::vector<std::string>& columns = view.refresh.columns;
    while (columns.size() <= index)
        columns.push_back(view.items[columns.size()].name);
    columns[index] = renamed.to;
    for (std::string& part : view.refresh.primary_key)
        if (same_word(part, renamed.from)) part = renamed.to;
    for (Printed& one : view.printed)
        for (const std::string_view kind : {printed_column, printed_key})
            if (one.written == concat(kind, renamed.from)) one.written = one.sql = concat(kind, renamed.to);
}

Status rename_in_query(CreateView& view, std::size_t index, const AlterView::Renamed& renamed) {
    const auto query = TRY(read_query(view.query.sql, syntax::Grammar::weir));
    const syntax::Select& select = *TRY(columns_select(view, *query.root));
    const syntax::Item& item = select.items.at(index);
    const std::string name = quoted_if_needed(renamed.to);
    std::vector<Edit> edits{
        replacing(query.tree, with_alias(query.tree, item),
                  concat(query.tree.text(item.span), is_column_named(item, renamed.to) ? "" : " AS " + name))};
    std::vector<const syntax::Expr*> users = select.group_by;
    users.insert(users.end(), {select.having, select.qualify});
    for (const syntax::Sort& sort : query.root->order_by)
        users.push_back(sort.value);
    if (is_column_named(item, renamed.from)) users.clear();  // they go on naming the column of its source
    for (const syntax::Expr* user : users)
        for_each_bare_name(user, renamed.from,
                           [&](const syntax::Expr& part) { edits.push_back(replacing(query.tree, part.span, name)); });
    view.query = {apply_edits(view.query.sql, 0, view.query.sql.size(), edits).sql};
    for (Printed& one : view.printed)
        if (one.written == concat(printed_column, renamed.from))
            one.written = one.sql = concat(printed_column, renamed.to);
    return {};
}

// Gives the query the columns of `next`. Those that `old` has keep their text.
Status write_columns_in_query(CreateView& next, const CreateView& old) {
    const auto query = TRY(read_query(old.query.sql, syntax::Grammar::weir));
    const syntax::Select& select = *TRY(columns_select(old, *query.root));
    const auto is_number = [](const syntax::Expr* term) { return term->kind == syntax::Kind::number; };
    if (query.root->selects.size() > 1 || std::ranges::any_of(select.group_by, is_number) ||
        std::ranges::any_of(query.root->order_by, is_number, &syntax::Sort::value) || select.is_distinct ||
        select.groups_by_all) {
        return make_error(Errc::unsupported, "the rows of ", old.name,
                          " depend on its list of columns, through UNION, DISTINCT, GROUP BY ALL or a column's number: "
                          "use CREATE OR REPLACE MATERIALIZED VIEW");
    }
    std::vector<std::string> texts;
    for (const ViewItem& item : next.items) {
        const std::optional<std::size_t> index = item.computed_sql.empty() ? item_index(old, item.name) : std::nullopt;
        texts.push_back(index ? std::string(query.tree.text(with_alias(query.tree, select.items.at(*index))))
                              : concat(item.computed_sql, " AS ", quoted_if_needed(item.name)));
    }
    const TokenSpan all{select.items.front().span.first, with_alias(query.tree, select.items.back()).last};
    std::vector<Edit> edits{replacing(query.tree, all, join_with(texts, ", "))};
    next.query = {apply_edits(old.query.sql, 0, old.query.sql.size(), edits).sql};
    return {};
}

// ---- Both

Result<CreateView> with_renamed_column(CreateView view, AlterView::Renamed renamed) {
    const std::optional<std::size_t> index = item_index(view, renamed.from);
    if (!index) return no_view_column(view, renamed.from);
    if (item_index(view, renamed.to).value_or(*index) != *index) return view_has_column(view, renamed.to);
    renamed.from = view.items[*index].name;
    if (view.is_refreshed())
        rename_in_refreshed(view, *index, renamed);
    else
        TRY(view.is_row_view ? rename_in_query(view, *index, renamed) : rename_in_having(view, renamed));
    ViewColumnHistory history = history_of(view, renamed.from);
    set_history(view, {renamed.from});
    if (history.first_name.empty()) history.first_name = renamed.from;
    history.name = view.items[*index].name = renamed.to;
    if (same_word(view.customers.column, renamed.from)) view.customers.column = renamed.to;
    if (Origin origin = Origin::of(view.origin); origin.type_of(renamed.from)) {
        for (OriginColumn& column : origin.columns)
            if (same_word(column.name, renamed.from)) column.name = renamed.to;
        view.origin = origin.text();
    }
    set_history(view, std::move(history));
    CreateView next = TRY(parsed_again(view));
    if (slots_in_having(next) == slots_in_having(view) &&
        std::ranges::equal(next.keys, view.keys, {}, &ViewKey::sql, &ViewKey::sql))
        return next;
    return make_error(Errc::invalid_argument, renamed.to, " already means something else in the GROUP BY or HAVING of ",
                      view.name, ": choose another name");
}

// Returns the names of the columns that it has added.
Result<std::vector<std::string>> edit_items(CreateView& view, const AlterView& alter) {
    for (const AlterView::Dropped& dropped : alter.dropped) {
        const std::optional<std::size_t> index = item_index(view, dropped.name);
        if (!index && !dropped.if_exists) return no_view_column(view, dropped.name);
        if (index) drop_item(view, *index);
        set_history(view, {dropped.name});
    }
    std::vector<std::string> names;
    for (const AlterView::Added& added : alter.added) {
        if (item_index(view, added.name) && !added.if_not_exists) return view_has_column(view, added.name);
        if (item_index(view, added.name)) continue;
        const std::optional<std::size_t> before = item_index(view, added.after);
        if (!before && !added.after.empty()) return no_view_column(view, added.after);
        const std::size_t place = added.is_first ? 0 : before ? *before + 1 : view.items.size();
        ViewItem& item = *view.items.emplace(view.items.begin() + static_cast<std::ptrdiff_t>(place));
        item.name = names.emplace_back(added.name);
        item.computed_sql = added.expression;
    }
    if (!view.items.empty()) return names;
    return make_error(Errc::invalid_argument, view.name, " would have no columns: use DROP MATERIALIZED VIEW");
}

// Returns the names that the text of a row view gives its columns. Empty: it has a star.
std::vector<std::string> names_in_query(const CreateView& view) {
    const auto query = read_query(view.query.sql, syntax::Grammar::weir);
    if (!query || !columns_select(view, *query.value().root)) return {};
    std::vector<std::string> names;
    for (const syntax::Item& item : query.value().root->selects.front()->items)
        names.push_back(item.alias.value_or(item.value->path.empty() ? std::string(query.value().tree.text(item.span))
                                                                     : item.value->path.back().text));
    return names;
}

}  // namespace

ViewColumnHistory history_of(const CreateView& view, std::string_view column) {
    const ViewColumnHistory* const found = find_named(view.histories, column, &ViewColumnHistory::name);
    return found != nullptr ? *found : ViewColumnHistory{std::string(column)};
}

CreateView without_history(CreateView view) {
    view.revision = 0;
    view.histories.clear();
    return view;
}

void keep_first_names(CreateView& view, const CreateView& old) {
    view = without_history(std::move(view));
    const Result<CreateView> stored = stored_view(definition(view));  // only that has the items of a row view
    if (!stored) return;
    CreateView named = stored.value();
    for (const ViewItem& item : named.items)
        set_history(named, {item.name, history_of(old, item.name).first_name});
    separate_first_names(named);
    view.histories = std::move(named.histories);
}

bool keeps_state_in_alter(const CreateView& view) {
    return !view.is_row_view && view.window.kind != WindowKind::session;
}

Result<CreateView> altered(CreateView view, const AlterView& alter, bool has_all_state) {
    if (view.is_refreshed() && alter.changes_columns())
        return make_error(Errc::unsupported, view.name,
                          " has REFRESH EVERY, so it loses nothing if it is replaced: use CREATE OR REPLACE "
                          "MATERIALIZED VIEW with the new columns");
    if (!alter.new_name.empty()) view.name = alter.new_name;
    for (const AlterView::Renamed& renamed : alter.renamed)
        view = TRY(with_renamed_column(std::move(view), renamed));
    CreateView next = view;
    const std::vector<std::string> added = TRY(edit_items(next, alter));
    if (added.empty() && next.items.size() == view.items.size()) return view;
    if (view.is_row_view) TRY(write_columns_in_query(next, view));
    if (Origin origin = Origin::of(view.origin); !origin.columns.empty()) {
        std::erase_if(origin.columns, [&alter](const OriginColumn& column) {
            return find_named(alter.dropped, column.name, &AlterView::Dropped::name) != nullptr;
        });
        next.origin = origin.text();
    }
    next.printed.clear();
    next = TRY(parsed_again(next));
    if (!keeps_state_in_alter(view)) return next;
    ++next.revision;
    date_new_columns(next, view, added, has_all_state);
    separate_first_names(next);
    return parsed_again(next);
}

std::optional<std::size_t> event_bucket_key(const CreateView& view, const record::Schema& stream) {
    // Where a record with a bad time is kept, its event time is not the value of the column.
    if (view.is_row_view || view.window.kind != WindowKind::none || stream.time_column() < 0 || stream.lenient ||
        stream.keeps_all())
        return std::nullopt;
    const std::string& time = stream.columns[static_cast<std::size_t>(stream.time_column())].name;
    for (std::size_t k = 0; k < view.keys.size(); ++k) {
        const auto key = read_expression(view.keys[k].sql, syntax::Grammar::weir);
        if (!key) continue;
        const syntax::Expr& call = key.value().root->bare();
        const bool has_size_first =
            call.is_call("time_bucket") || call.is_call("date_trunc") || call.is_call("date_bin");
        if ((!has_size_first && !call.is_call("bucket")) || call.args.size() < 2) continue;
        const auto& path = call.args[has_size_first ? 1 : 0]->bare().path;
        const bool is_own = path.size() == 1 || (path.size() == 2 && same_word(path[0].text, view.alias));
        if (is_own && same_word(path.back().text, time)) return k;
    }
    return std::nullopt;
}

Result<CreateView> as_revision(const CreateView& old, const CreateView& next) {
    CreateView view = without_history(next);
    view.semantics = old.semantics;
    view.printed.clear();
    view = TRY(parsed_again(view));
    view.revision = old.revision + 1;
    std::vector<std::string> added;
    for (const ViewItem& item : view.items) {
        const auto is_equal = [&](const ViewItem& one) { return has_same_expression(old, one, view, item); };
        const ViewItem* before = find_named(old.items, item.name, &ViewItem::name);
        if (const auto equal = std::ranges::find_if(old.items, is_equal); before == nullptr && equal != old.items.end())
            before = &*equal;
        if (before == nullptr) {
            added.push_back(item.name);
            continue;
        }
        ViewColumnHistory history = history_of(old, before->name);
        history.first_name = history_of(old, item.name).first_name;
        history.name = item.name;
        set_history(view, std::move(history));
    }
    date_new_columns(view, old, added, true);
    separate_first_names(view);
    view = TRY(parsed_again(view));
    view.or_replace = view.keeps_history = true;
    view.rebuilds = next.rebuilds;
    view.sent = next.sent;
    return view;
}

std::vector<AlterView> column_alterations(const CreateView& stored, const CreateView& wanted) {
    AlterView renames{stored.name}, adds = renames, drops = renames;
    if (stored.is_row_view) {
        const std::vector<std::string> names = names_in_query(wanted);
        for (std::size_t c = 0; names.size() == stored.items.size() && c < names.size(); ++c)
            if (names[c] != stored.items[c].name) renames.renamed.push_back({stored.items[c].name, names[c]});
        return renames.renamed.empty() ? std::vector<AlterView>() : std::vector{renames};
    }
    std::vector<const ViewItem*> gone;
    for (const ViewItem& item : stored.items)
        if (std::ranges::none_of(wanted.items, [&](const ViewItem& one) { return has_same_name(stored, item, one); }))
            gone.push_back(&item);
    // A view that was stored without qualifiers cannot gain a column that has one.
    const std::string qualifier = stored.alias.empty() && stored.joins.empty() ? stored.stream : "";
    std::string previous;
    for (const ViewItem& item : wanted.items) {
        const auto kept =
            std::ranges::find_if(stored.items, [&](const auto& one) { return has_same_name(stored, one, item); });
        const auto renamed = std::ranges::find_if(
            gone, [&](const ViewItem* one) { return has_same_expression(stored, *one, wanted, item); });
        if (kept == stored.items.end() && renamed != gone.end()) {
            renames.renamed.push_back({(*renamed)->name, item.name});
            gone.erase(renamed);
        } else if (kept == stored.items.end()) {
            adds.added.push_back({.name = item.name,
                                  .expression = without_qualifier(item_text(wanted, item), qualifier),
                                  .after = &item == &wanted.items.back() ? "" : previous,
                                  .is_first = previous.empty()});
        }
        previous = kept == stored.items.end() ? item.name : kept->name;
    }
    adds.allows_partial = wanted.allows_partial;
    for (const ViewItem* item : gone)
        drops.dropped.push_back({item->name});
    std::vector<AlterView> all{renames, adds, drops};
    std::erase_if(all, [](const AlterView& one) { return one.renamed.empty() && !one.changes_columns(); });
    return all;
}

std::string alter_text(const AlterView& alter) {
    std::vector<std::string> parts;
    for (const AlterView::Renamed& one : alter.renamed)
        parts.push_back(concat("RENAME COLUMN ", quoted_if_needed(one.from), " TO ", quoted_if_needed(one.to)));
    for (const AlterView::Dropped& one : alter.dropped)
        parts.push_back(concat("DROP COLUMN ", one.if_exists ? "IF EXISTS " : "", quoted_if_needed(one.name)));
    for (const AlterView::Added& one : alter.added)
        parts.push_back(concat("ADD COLUMN ", one.if_not_exists ? "IF NOT EXISTS " : "", quoted_if_needed(one.name),
                               " AS ", one.expression, one.is_first ? " FIRST" : "",
                               one.after.empty() ? "" : " AFTER " + quoted_if_needed(one.after)));
    return concat("ALTER MATERIALIZED VIEW ", alter.if_exists ? "IF EXISTS " : "", quoted_if_needed(alter.name), " ",
                  join_with(parts, ", "), alter.allows_partial ? " ALLOW PARTIAL" : "");
}

}  // namespace weir::sql
