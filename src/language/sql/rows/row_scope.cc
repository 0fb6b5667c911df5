#include "sql/rows/row_scope.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "sql/parse/view_aggregates.h"

#include <algorithm>

namespace weir::sql {
namespace {

// The column, or the member of it that the parts of `name` from `first` on lead to.
std::string member_of(const RowColumn& column, const syntax::Expr& name, std::size_t first) {
    if (first == name.path.size()) return quoted_name(column.id);
    std::string path = "$";
    for (std::size_t i = first; i < name.path.size(); ++i)
        path += name.path[i].quote != 0 ? ".\"" + name.path[i].text + '"' : "." + name.path[i].text;
    return concat("(", quoted_name(column.id), " ->> ", quote_string(path), ")");
}

}  // namespace

record::Schema RowRelation::schema() const {
    record::Schema made;
    for (const RowColumn& column : columns)
        made.columns.push_back(column_of_type(column.id, column.type));
    return made;
}

TableShape RowRelation::shape() const {
    TableShape made;
    for (const RowColumn& column : columns)
        made.columns.emplace_back(column.id, column.type);
    return made;
}

int RowRelation::column_of(const std::string& sql) const {
    const auto is_it = [&sql](const RowColumn& column) { return quoted_name(column.id) == sql; };
    const auto found = std::ranges::find_if(columns, is_it);
    return found == columns.end() ? -1 : static_cast<int>(found - columns.begin());
}

std::optional<std::size_t> RowRelation::place_of(const std::string& id) const {
    const auto found = std::ranges::find(columns, id, &RowColumn::id);
    return found == columns.end() ? std::nullopt : std::optional(static_cast<std::size_t>(found - columns.begin()));
}

void RowScope::use(const RowColumn& column) {
    if (column.source >= 0) steps_[static_cast<std::size_t>(column.source)].used[column.source_column] = true;
}

Result<std::pair<const RowColumn*, std::size_t>> RowScope::find(const syntax::Expr& name) const {
    for (std::size_t parts = std::min<std::size_t>(name.path.size(), 2); parts > 0; --parts) {
        const RowColumn* found = nullptr;
        for (const RowColumn& column : ungrouped ? ungrouped->columns : rows.columns) {
            if (!same_word(column.name, name.path[parts - 1].text)) continue;
            if (parts == 2 ? !same_word(column.table, name.path[0].text) : column.needs_table) continue;
            if (found != nullptr)
                return cursor_.error(name.span.first,
                                     concat("column ", column.name, " is ambiguous: write ", found->table, ".",
                                            column.name, " or ", column.table, ".", column.name));
            found = &column;
        }
        if (found != nullptr) return std::pair(found, parts);
    }
    return std::pair<const RowColumn*, std::size_t>();
}

bool RowScope::is_text_column(const syntax::Expr& expr) const {
    const auto found = find(expr.bare());
    return found && found.value().first != nullptr && found.value().first->type == "TEXT";
}

bool RowScope::has_table_of(const syntax::Expr& name) const {
    return name.path.size() > 1 &&
           find_named(ungrouped ? ungrouped->columns : rows.columns, name.path[0].text, &RowColumn::table) != nullptr;
}

std::vector<const RowColumn*> RowScope::payloads_for(const syntax::Expr& name) const {
    std::vector<const RowColumn*> found;
    const bool is_qualified = finds_all_members && has_table_of(name);
    for (const RowColumn& column : ungrouped ? ungrouped->columns : rows.columns) {
        if (column.name != "payload" || (is_qualified && !same_word(column.table, name.path[0].text))) continue;
        if (column.source >= 0 || (finds_all_members && column.type == "JSON")) found.push_back(&column);
    }
    return found;
}

std::string RowScope::key_of(const syntax::Expr& expr) const {
    const auto found = find(expr.bare());
    const bool is_column = found && found.value().first != nullptr && found.value().second == expr.bare().path.size();
    return is_column ? found.value().first->id : cursor_.key(expr.bare().span);
}

Result<const syntax::Expr*> RowScope::item_or(const syntax::Expr& term, bool prefers_columns) {
    if (term.kind == syntax::Kind::number) {
        const std::size_t number = number_from<std::size_t>(term.text).value_or(0);
        const auto is_star = [](const syntax::Item& item) { return item.value == nullptr; };
        if (number >= 1 && number <= select_.items.size() && std::ranges::none_of(select_.items, is_star))
            return select_.items[number - 1].value;
        return cursor_.error(term.token, "there is no item " + term.text + ": write the column's name");
    }
    const syntax::Item* item = select_.aliased(term);
    return item == nullptr || (prefers_columns && TRY(find(term)).first != nullptr) ? &term : item->value;
}

Edit RowScope::instead_of(TokenSpan span, std::string text) const {
    return {Edit::Order::opens, cursor_.token(span.first).position, cursor_.token(span.last - 1).end(),
            std::move(text)};
}

Result<Placed> RowScope::write(const syntax::Expr& expr, bool sees_aliases) {
    std::vector<Edit> edits;
    TRY(visit(expr, sees_aliases, edits));
    const Edit whole = instead_of(expr.bare().span, {});
    return apply_edits(text_, whole.from, whole.to, edits);
}

Status RowScope::visit(const syntax::Expr& expr, bool sees_aliases, std::vector<Edit>& edits) {
    for (const RowScope* scope : {this, may_read_outer ? outer : nullptr}) {
        if (scope == nullptr || scope->ungrouped || !scope->grouped.replaced.contains(&expr)) continue;
        edits.push_back(instead_of(expr.span, scope->grouped.replaced.at(&expr)));
        return {};
    }
    const Token& token = cursor_.token(expr.token);
    const auto held = [this](const syntax::Expr& one) {
        return std::ranges::find(computed, key_of(one), &std::pair<std::string, std::string>::first);
    };
    const auto is_rank = [&](const syntax::Expr& part) { return part.over != nullptr && held(part) != computed.end(); };
    const TokenSpan qualify = select_.qualify == nullptr ? TokenSpan() : select_.qualify->span;
    const syntax::Item* item =
        expr.token >= qualify.first && expr.token < qualify.last ? select_.aliased(expr) : nullptr;
    if (item != nullptr && contains(*item->value, is_rank)) {  // as in a query, its name hides a column there
        edits.push_back(instead_of(expr.span, "(" + TRY(write(*item->value, false)).sql + ")"));
        return {};
    }
    if (!computed.empty() && expr.kind != syntax::Kind::parentheses) {
        if (const auto found = held(expr); found != computed.end()) {
            edits.push_back(instead_of(expr.span, quoted_name(found->second)));
            return {};
        }
    }
    if (expr.kind == syntax::Kind::column) return visit_name(expr, sees_aliases, edits);
    if (expr.query != nullptr) return visit_subquery(expr, edits);
    if (expr.over != nullptr) {
        return cursor_.unsupported(token,
                                   "a window function can only stand among the columns, in QUALIFY or in ORDER BY, and "
                                   "not inside another one: compute it in a subquery");
    }
    TRY(refuse_aggregate(cursor_, expr));
    for (const syntax::Expr* part : parts_of(expr)) {
        Status visited = visit(*part, sees_aliases, edits);
        // A column of grouped events stands for this operand, and must compare as the operand does.
        if (visited && finds_all_members && (expr.is(syntax::Op::equal) || expr.is(syntax::Op::not_equal)) &&
            !ungrouped && grouped.replaced.contains(&part->bare()) && lacks_affinity(*part) &&
            is_text_column(*expr.args[part == expr.args[0] ? 1 : 0]))
            edits.back().text = concat("coalesce(", edits.back().text, ", NULL)");
        if (visited) continue;
        if (ungrouped) TRY(check_function_exists(cursor_, expr));
        return visited;
    }
    return {};
}

Status RowScope::visit_subquery(const syntax::Expr& expr, std::vector<Edit>& edits) {
    if (!on_subquery)
        return cursor_.unsupported(cursor_.token(expr.token),
                                   "this view cannot have a subquery here: put it into FROM or WITH, and JOIN it");
    if (!rows.place_of(subqueries_[&expr])) {
        std::string id = TRY(on_subquery(*this, expr)).id;
        subqueries_[&expr] = std::move(id);
    }
    edits.push_back(instead_of(expr.span, quoted_name(subqueries_[&expr])));
    return {};
}

Result<bool> RowScope::visit_outer_name(const syntax::Expr& name, std::vector<Edit>& edits) {
    const bool may_be_member =
        finds_all_members && !has_table_of(name) && !cursor_.token(name.span.first).is_one_of({"true", "false"});
    for (const RowScope* scope = outer; scope != nullptr; scope = scope->outer) {
        const bool is_member = may_be_member && !scope->payloads_for(name).empty() &&
                               (scope->has_table_of(name) || payloads_for(name).empty());
        if (TRY(scope->find(name)).first == nullptr && !is_member) continue;
        if (scope != outer || !may_read_outer)
            return cursor_.unsupported(
                cursor_.token(name.span.first),
                "a subquery of a view can read only the query right around it, and only in conditions of its WHERE "
                "that have no subquery");
        edits.push_back(instead_of(name.span, TRY(outer->write(name, false)).sql));
        return true;
    }
    return false;
}

// Among the items, a member of the event goes before an alias, as in a query.
const syntax::Item* RowScope::visible_item(const syntax::Expr& name, bool sees_aliases, bool may_be_member) const {
    const syntax::Item* item = select_.aliased(name);
    const bool is_in_item = name.span.first >= select_.items.front().span.first && name.span.first < select_.items_end;
    if (item == nullptr || !has_item_aliases || !is_in_item) return sees_aliases ? item : nullptr;
    const bool is_visible = item->span.last <= name.span.first || (sees_aliases && item->span.first > name.span.first);
    return is_visible && (ungrouped || !may_be_member) ? item : nullptr;
}

Status RowScope::check_is_kept(const RowColumn& column, const syntax::Expr& name) const {
    if (!column.is_lost) return {};
    const std::string written = cursor_.text(name.span);
    return cursor_.unsupported(
        cursor_.token(name.span.first),
        name.path.size() == 1 && !column.table.empty()
            ? concat("here a subquery must name the stream that it reads: write ", column.table, ".", written)
            : concat("this view groups a stream's events before it joins them, so it cannot read ", written, " here"));
}

Status RowScope::visit_name(const syntax::Expr& name, bool sees_aliases, std::vector<Edit>& edits) {
    const Token& token = cursor_.token(name.span.first);
    const auto [column, parts] = TRY(find(name));
    if (column != nullptr && parts < name.path.size() &&
        column_of_type({}, column->type).type != record::ColumnType::json)
        return with_reason(Reason::no_such_column, cursor_.error(token, "no such column: " + cursor_.text(name.span)),
                           cursor_.text(name.span));
    if (column != nullptr && !ungrouped) {
        TRY(check_is_kept(*column, name));
        use(*column);
        edits.push_back(instead_of(name.span, member_of(*column, name, parts)));
        return {};
    }
    const std::vector<const RowColumn*> payloads = payloads_for(name);
    if (const syntax::Item* item = visible_item(name, sees_aliases, !payloads.empty())) {
        const std::string sql = TRY(write(*item->value, false)).sql;
        edits.push_back(instead_of(name.span, rows.column_of(sql) >= 0 ? sql : "(" + sql + ")"));
        if (edits.size() * sql.size() <= limits::sql_bytes_max) return {};
        return cursor_.error(token, "with its columns written out, this expression is too long");
    }
    if (column == nullptr && TRY(visit_outer_name(name, edits))) return {};
    if (column == nullptr && (token.is_word("true") || token.is_word("false"))) return {};
    if (column == nullptr && (payloads.size() != 1 || is_hidden_column(token.text))) {
        Error error =
            with_reason(Reason::no_such_column, cursor_.error(token, "no such column: " + cursor_.text(name.span)),
                        cursor_.text(name.span));
        explain_hidden_column(error);
        if (payloads.size() > 1 && name.path.size() == 1 && !is_hidden_column(token.text))
            append_all(error.detail, "; for a member of an event, write ", payloads[0]->table, ".", token.text, " or ",
                       payloads[1]->table, ".", token.text);
        return error;
    }
    if (ungrouped)
        return cursor_.error(token, concat("'", cursor_.text(name.span),
                                           "' is neither an aggregate nor in GROUP BY: add it to GROUP BY. A view "
                                           "needs that even if it groups by the table's primary key"));
    const RowColumn& payload = *payloads[0];
    TRY(check_is_kept(payload, name));
    use(payload);
    const bool is_qualified = name.path.size() > 1 && same_word(name.path[0].text, payload.table);
    edits.push_back(instead_of(name.span, member_of(payload, name, is_qualified ? 1 : 0)));
    return {};
}

}  // namespace weir::sql
