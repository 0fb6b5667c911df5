// The query of a plain view, which is translated once and then read by many sessions.
//
// Its SQL has no zone, because the binder applies that of each reader. So a `timestamp` is one of two things there.
// After AT TIME ZONE it is a local time, which the binder leaves alone. Any other is the instant at which the reader's
// clock shows it. Calendar functions read both alike, and on_readers_clock() serves the others.
#include "base/ascii.h"
#include "base/check.h"
#include "pgsql/detail/translator.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql {
namespace detail {
namespace {

// Our own functions that count in UTC in a query on the port, and in the reader's zone in a view.
constexpr std::string_view zoned_functions = "bucket date_diff datediff datetime strftime time_bucket_gapfill today";

bool has_sum(const syntax::Tree& tree) {
    return std::ranges::any_of(tree.exprs, [](const Expr& expr) { return expr.is_call("sum"); });
}

struct ZoneConversion {
    const Expr *time, *zone;
};

std::optional<ZoneConversion> zone_conversion_of(const Expr& expr) {
    if (expr.kind == syntax::Kind::at_time_zone) return {{&expr.args[0]->bare(), &expr.args[1]->bare()}};
    if (expr.is_call("timezone") && expr.args.size() == 2) return {{&expr.args[1]->bare(), &expr.args[0]->bare()}};
    return std::nullopt;
}

bool converts_column_to_utc(const Expr& expr) {
    const auto inner = zone_conversion_of(expr);
    if (!inner || inner->time->kind != syntax::Kind::column) return false;
    const Expr& zone = inner->zone->kind == syntax::Kind::cast ? *inner->zone->args[0] : *inner->zone;
    return has_word("utc etc/utc gmt z", lower_ascii(zone.text));
}

// This is how PostgreSQL's users read a `timestamp` column that holds UTC. Our own SQL gives their result.
bool converts_column_twice(const syntax::Tree& tree, const Expr& expr) {
    const auto outer = zone_conversion_of(expr);
    if (!outer) return false;
    if (outer->time->kind != syntax::Kind::column) return converts_column_to_utc(*outer->time);
    // The first conversion may be an item of a subquery.
    const auto is_first = [&](const syntax::Item& item) {
        return item.alias == outer->time->path.back().text && converts_column_to_utc(item.value->bare());
    };
    return std::ranges::any_of(tree.selects, [&](const syntax::Select& select) {
        const bool is_inside = expr.token >= select.span.first && expr.token < select.span.last;
        return !is_inside && std::ranges::any_of(select.items, is_first);
    });
}

bool formats_zone(const Expr& expr) {
    if (!expr.is_call("to_char") || expr.args.size() != 2) return false;
    const std::string& format = expr.args[1]->text;
    return lower_ascii(format).find("tz") != std::string::npos || format.find("OF") != std::string::npos;
}

bool reads_session(const Expr& expr) {
    if (expr.kind == syntax::Kind::call)
        return expr.text.starts_with("pg_") || has_word("current_setting set_config current_database", expr.text);
    return expr.path.size() == 1 && expr.path[0].quote == 0 &&
           has_word("user current_user session_user current_role current_catalog", expr.path[0].text);
}

// Returns SQL from which the binder learns the value's type.
std::string as_view_column(const Value& value) {
    if (is_array(value.type)) return "json(" + value.sql + ")";
    if (value.sql != "NULL" || value.type == Type::unknown) return in_own_type(value.type, value.sql);
    const Type type = is_integer(value.type)          ? Type::int8
                      : value.type == Type::timestamp ? Type::timestamptz
                                                      : value.type;
    const auto own = std::ranges::find(column_types(), type, &ColumnType::type);
    return own == column_types().end() ? value.sql : concat("CAST(NULL AS ", own->declared, ")");
}

}  // namespace

void note_divided_sums(const syntax::Tree& tree, const syntax::Query& root, const Session& session,
                       std::span<const Parameter> parameters, std::vector<std::string>& notices) {
    const auto divides = [](const Expr& expr) { return expr.is(syntax::Op::divide); };
    if (!session.may_be_narrow || !has_sum(tree) || std::ranges::none_of(tree.exprs, divides)) return;
    ExpressionTypes wide = Translator(tree, session, parameters).types_of(root);
    ExpressionTypes narrow = Translator(tree, session, parameters).types_of(root, true);
    const auto depends_on_width = [&](const Expr& expr) {
        const TextPlace place = place_in_text(tree, expr);
        return divides(expr) && is_integer(narrow[place]) && !is_integer(wide[place]);
    };
    if (std::ranges::any_of(tree.exprs, depends_on_width))
        notices.emplace_back(
            "PostgreSQL drops the fraction of a divided sum if the summed column is an integer, and keeps it if that "
            "is a bigint. This session does not know which it was declared as, so a query keeps the fraction and a "
            "view drops it. To get the same result in both, write sum(x)::bigint / n to drop it, or "
            "sum(x)::numeric / n to keep it");
}

Translation Translator::run_view(const syntax::Query& root, std::string_view text) {
    CHECK(session_.time_zone == "UTC");
    view_ = View{.text = text};
    for (const syntax::Select* select : root.selects)
        view_->shows_star = view_->shows_star || std::ranges::count(select->items, nullptr, &syntax::Item::value) > 0;
    for (const Expr& expr : tree_.exprs)
        view_->has_local_times = view_->has_local_times || zone_conversion_of(expr);
    narrows_ = session_.may_be_narrow && has_sum(tree_);
    refuse_spoiled_view();
    Translation out = run(root);
    if (out.error) return out;
    if (!out.parameters.empty()) return {Problem{"0A000", "the query of a view has no parameters"}};
    if (view_->shows_star && view_->freezes_star)
        out.notices.emplace_back("the * of this view stands for the present columns, and gets no new ones");
    for (const Column& column : out.columns) {
        if (column.has_months)
            return {Problem{"0A000", concat("a view cannot keep the months of the interval ", column.name,
                                            "; select extract(... FROM x) or x::text instead")}};
        if (is_array(column.type))
            out.notices.push_back(concat("column ", column.name, " of the view is JSON, and not an array"));
        if (column.type == Type::timestamp)
            out.notices.push_back(concat("column ", column.name, " of the view is a timestamptz, and not a timestamp",
                                         view_->has_local_times
                                             ? ". After AT TIME ZONE, it shows the local clock only in a UTC session. "
                                               "In others, read it with AT TIME ZONE 'UTC'. Or make it text with "
                                               "to_char(), or cast it to date"
                                             : ""));
    }
    for (const Expr& expr : tree_.exprs)
        if (expr.kind == syntax::Kind::call && has_word(zoned_functions, expr.text))
            out.notices.push_back(concat("in a view, ", expr.text,
                                         "() uses the time zone of each reader unless it is given one. In a query on "
                                         "this port, it uses UTC"));
    if (std::ranges::any_of(tree_.exprs, formats_zone))
        out.notices.emplace_back(
            "in a view, to_char() with TZ or OF shows UTC to every reader. For the reader's zone, cast the time to "
            "text");
    note_divided_sums(tree_, root, session_, {}, out.notices);
    return out;
}

void Translator::refuse_spoiled_view() {
    for (const Expr& expr : tree_.exprs) {
        if (reads_session(expr))
            fail(
                expr.token, "0A000",
                concat("a view cannot ask for the ", tree_.tokens[expr.span.first].text,
                       " of each reader; use it in the query that reads the view, or write a column's name in quotes"));
        if (converts_column_twice(tree_, expr))
            fail(expr.token, "0A000",
                 "it converts the zone of a column twice, which is right only for a timestamp without time zone; leave "
                 "out the conversion to UTC");
    }
    for (const syntax::Select& select : tree_.selects)
        for (const syntax::Table* table : tables_of(select.from))
            if (table->form == syntax::Table::Form::name && catalog_source(without_database(table->name), "t"))
                fail(table->span.first, "0A000", concat("a view cannot read ", table->name, "; read a table of sys"));
}

// Gives the items distinct names, and our own types if they can become columns of the view.
void Translator::shape_for_view(const syntax::Select& select, std::vector<Field>& items) {
    if (!view_) return;
    const bool may_be_shown = view_->shows_star || std::ranges::count(root_->selects, &select) > 0;
    for (std::size_t i = 0; i < items.size(); ++i) {
        Field& item = items[i];
        const std::string name = item.alias.empty() ? item.name : item.alias;
        item.alias = name;
        for (std::size_t number = i + 1; syntax::find_named(std::span(items).first(i), item.alias, &Field::alias);
             ++number)
            item.alias = concat(name, '_', number);
        if (may_be_shown && item.star.empty() && item.value.shown_modifier() < 0)
            item.value.sql = as_view_column(item.value);
    }
}

// Returns the name of an item as the client has spelled it. The lexer has put it in lower case.
std::string Translator::spelled(const syntax::Item& item, const std::string& name) const {
    CHECK(view_.has_value());
    std::size_t token = item.span.last - 1;
    if (item.alias) token += tree_.tokens[item.span.last].is_word("as") ? 2 : 1;
    const std::string_view written = view_->text.substr(tree_.tokens[token].position, name.size());
    return same_text(written, name) ? std::string(written) : name;
}

void Translator::note_frozen_stars(const Selected& selected) {
    const auto is_frozen = [&selected](const Field& item) {
        return !item.star.empty() && !selected.keeps_star(item.star);
    };
    if (view_ && std::ranges::any_of(selected.items, is_frozen)) view_->freezes_star = true;
}

std::string Translator::on_readers_clock(const std::string& sql) const {
    return view_ ? shifted(sql, text_value("UTC"), false) : sql;
}

std::string Translator::local_time_of(const Value& time) const {
    if (!view_) return time.sql;
    return time.as_local_time.empty() ? "weir_local(" + on_readers_clock(time.sql) + ", 'UTC')" : time.as_local_time;
}

Value Translator::timestamp_at(const std::string& local_time) const {
    Value time = made(local_time, Type::timestamp);
    if (!view_) return time;
    time.as_local_time = local_time;
    time.is_on_readers_clock = !view_->has_local_times;
    if (time.is_on_readers_clock) time.sql = readers_instant(local_time);
    return time;
}

// Only text without an offset takes a local time to the zone of a view's reader. The inner cast makes an instant of
// it, and the outer one keeps its microseconds.
std::string Translator::readers_instant(const std::string& local_time) {
    return fill("CAST(CAST(to_char($1, 'YYYY-MM-DD HH24:MI:SS.US') AS TIMESTAMPTZ) AS TIMESTAMPTZ(6))", {local_time});
}

}  // namespace detail

bool is_counted_column(std::string_view query, std::string_view column) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    const auto counts = [](const syntax::Expr& expr) { return expr.is_call("count") || expr.is_call("sum"); };
    const auto is_it = [&](const syntax::Item& item) {
        return item.alias && same_text(*item.alias, column) && contains(*item.value, counts);
    };
    return parsed && std::ranges::any_of(parsed.value().tree.selects, [&is_it](const syntax::Select& select) {
               return std::ranges::any_of(select.items, is_it);
           });
}

std::string in_own_type(Type type, const std::string& sql) {
    const std::string_view own = type == Type::time                             ? "TIME"
                                 : type == Type::numeric                        ? "DECIMAL"
                                 : type == Type::float4 || type == Type::float8 ? "REAL"
                                                                                : "";
    return own.empty() ? sql : concat("CAST(", sql, " AS ", own, ")");
}

}  // namespace weir::pgsql
