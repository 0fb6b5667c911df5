#include "binder/edits.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::sql {

void keep_names(const syntax::Tree& tree, std::vector<Edit>& edits) {
    std::set<std::size_t> changed, named;
    for (const Edit& edit : edits) {
        changed.insert(edit.from);
        if (edit.order == Edit::Order::names) named.insert(edit.from);
    }
    for (const syntax::Select& select : tree.selects) {
        for (const syntax::Item& item : select.items) {
            if (item.value == nullptr || item.alias || named.contains(tree.end(item.span))) continue;
            const std::size_t to = tree.end(item.span);
            if (const auto first = changed.lower_bound(tree.begin(item.span)); first != changed.end() && *first < to)
                edits.push_back({Edit::Order::names, to, to, " AS " + quoted_name(tree.text(item.span))});
        }
    }
}

void keep_item_names(const syntax::Tree& tree, std::vector<Edit>& edits, bool names_all) {
    const std::vector<Edit> changes = edits;
    std::set<const syntax::Select*> nameless;
    for (const syntax::Expr& expr : tree.exprs)
        if (!names_all && expr.query != nullptr && expr.query->order_by.empty())
            nameless.insert(expr.query->selects.begin(), expr.query->selects.end());
    for (const syntax::Select& select : tree.selects) {
        if (nameless.contains(&select)) continue;
        for (const syntax::Item& item : select.items) {
            if (item.value == nullptr || item.alias) continue;
            const std::size_t from = tree.begin(item.span), to = tree.end(item.span);
            if (std::ranges::none_of(changes, [=](const Edit& edit) { return from <= edit.from && edit.from < to; }))
                continue;
            const std::vector<syntax::Name>& path = item.value->bare().path;
            const std::string name(path.empty() ? tree.text(item.span) : path.back().text);
            edits.push_back({Edit::Order::names, to, to, " AS " + quoted_if_needed(name)});
        }
    }
}

Edit replacing(const syntax::Tree& tree, TokenSpan span, std::string text) {
    return {Edit::Order::opens, tree.begin(span), tree.end(span), std::move(text)};
}

std::vector<Edit> number_parameters(const syntax::Tree& tree) {
    std::vector<Edit> edits;
    for (const syntax::Expr& expr : tree.exprs)
        if (expr.kind == syntax::Kind::parameter && (expr.text == "?" || expr.text[0] != '?'))
            edits.push_back(replacing(tree, expr.span, concat("?", expr.number)));
    return edits;
}

Placed apply_edits(std::string_view text, std::size_t from, std::size_t to, std::vector<Edit>& edits) {
    std::ranges::stable_sort(edits, {}, [](const Edit& edit) { return std::pair(edit.from, edit.order); });
    Placed out;
    std::size_t at = from;
    const auto add = [&](std::string_view piece, std::size_t user) {
        if (!out.sql.empty() && !piece.empty() && run_together(out.sql.back(), piece.front())) out.sql += ' ';
        out.places.emplace_back(out.sql.size(), user);
        out.sql += piece;
    };
    for (const Edit& edit : edits) {
        if (edit.from < at || edit.to > to) continue;
        add(text.substr(at, edit.from - at), at);
        add(edit.text, edit.from);
        at = edit.to;
    }
    add(text.substr(at, to - at), at);
    return out;
}

Placed apply_edits(const Placed& text, std::vector<Edit>& edits) {
    return apply_edits(text.sql, 0, text.sql.size(), edits).within(text.places);
}

}  // namespace weir::sql
