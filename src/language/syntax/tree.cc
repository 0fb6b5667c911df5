#include "syntax/tree.h"

namespace weir::syntax {
namespace {

using Parts = std::vector<const Expr*>;

void append(Parts& out, const Parts& more) {
    out.insert(out.end(), more.begin(), more.end());
}

void append(Parts& out, const Expr* one) {
    if (one != nullptr) out.push_back(one);
}

void append(Parts& out, const std::vector<Sort>& sorts) {
    for (const Sort& sort : sorts)
        out.push_back(sort.value);
}

void append(Parts& out, const std::vector<Table>& from) {
    for (const Table& table : from) {
        append(out, table.args);
        append(out, table.tables);
        append(out, table.on);
    }
}

}  // namespace

const Expr& Expr::bare() const {
    const Expr* inner = this;
    while (inner->kind == Kind::parentheses)
        inner = inner->args[0];
    return *inner;
}

const Item* Select::aliased(const Expr& name) const {
    for (const Item& item : items)
        if (name.path.size() == 1 && item.alias && same_word(*item.alias, name.path[0].text)) return &item;
    return nullptr;
}

std::string dotted_name(std::span<const Name> path) {
    std::string text;
    for (const Name& name : path)
        text += (&name == path.data() ? "" : ".") + name.text;
    return text;
}

std::vector<const Expr*> parts_of(const Expr& expr) {
    Parts out = expr.args;
    append(out, expr.order_by);
    append(out, expr.filter);
    if (expr.over != nullptr) append(out, parts_of(*expr.over));
    return out;
}

std::vector<const Expr*> parts_of(const Window& window) {
    Parts out = window.partition_by;
    append(out, window.order_by);
    for (const Window::Bound& bound : window.bounds)
        append(out, bound.distance);
    return out;
}

std::vector<const Expr*> parts_of(const Select& select) {
    Parts out = select.distinct_on;
    for (const Parts& row : select.rows)
        append(out, row);
    for (const Item& item : select.items)
        append(out, item.value);
    append(out, select.from);
    append(out, select.where);
    append(out, select.group_by);
    append(out, select.having);
    for (const Window* window : select.windows)
        append(out, parts_of(*window));
    append(out, select.qualify);
    return out;
}

void walk(const Expr& expr, const std::function<bool(const Expr&)>& visit) {
    if (!visit(expr)) return;
    for (const Expr* part : parts_of(expr))
        walk(*part, visit);
}

bool contains(const Expr& expr, const std::function<bool(const Expr&)>& test) {
    bool is_found = false;
    walk(expr, [&](const Expr& part) {
        is_found = is_found || test(part);
        return !is_found;
    });
    return is_found;
}

std::vector<const Expr*> conjuncts(const Expr* condition) {
    if (condition == nullptr) return {};
    const Expr& whole = condition->bare();
    if (whole.kind != Kind::all_of) return {&whole};
    Parts out;
    for (const Expr* part : whole.args)
        append(out, conjuncts(part));
    return out;
}

std::vector<const Table*> tables_of(const std::vector<Table>& from) {
    std::vector<const Table*> out;
    for (const Table& table : from) {
        if (table.form != Table::Form::group) out.push_back(&table);
        for (const Table* inner : tables_of(table.tables))
            out.push_back(inner);
    }
    return out;
}

const Expr* window_time_column(const Table& table) {
    if (table.args.size() < 3 || (!same_word(table.name, "tumble") && !same_word(table.name, "hop"))) return nullptr;
    const Expr* const time = table.args[1];
    const Expr* const name = time->is_call("descriptor") && time->args.size() == 1 ? time->args[0] : time;
    return name->path.empty() ? nullptr : name;
}

}  // namespace weir::syntax
