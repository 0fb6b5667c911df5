// The query of a definition, which is translated once and then read by many sessions.
//
// A flow or an alert has the zone of the session that defines it, and is translated as a query of that session is.
//
// The SQL of a plain view or a saved query has no zone, because the binder applies that of each reader. So a
// `timestamp` is one of two things there. A column or a computed one is a local time, which the binder leaves alone. A
// constant, or one from now(), is the instant at which the reader's clock shows it. Calendar functions read both alike,
// and on_readers_clock() serves the others.
#include "base/ascii.h"
#include "base/check.h"
#include "binder/zones.h"
#include "pgsql/detail/translator.h"
#include "record/time.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql {
namespace detail {
namespace {

bool converts_zone(const Expr& expr) {
    return expr.kind == syntax::Kind::at_time_zone || expr.is_call("timezone");
}

bool reads_session(const Expr& expr) {
    if (expr.kind == syntax::Kind::call)
        return expr.text.starts_with("pg_") || has_word("current_setting set_config current_database", expr.text);
    return expr.path.size() == 1 && expr.path[0].quote == 0 &&
           has_word("user current_user session_user current_role current_catalog", expr.path[0].text);
}

// Returns SQL from which the binder learns the value's type. A flow keeps its sums and averages as they are computed,
// because a cast would make a DECIMAL of each.
std::string as_view_column(const Value& value, bool converts_numbers) {
    if (is_array(value.type)) return "json(" + value.sql + ")";
    if (value.sql != "NULL" || value.type == Type::unknown)
        return converts_numbers || category_of(value.type) != 'N' ? in_own_type(value.type, value.sql) : value.sql;
    const Type type = is_integer(value.type)          ? Type::int8
                      : value.type == Type::float4    ? Type::float8
                      : value.type == Type::timestamp ? Type::timestamptz
                                                      : value.type;
    const auto own = std::ranges::find(column_types(), type, &ColumnType::type);
    return own == column_types().end() ? value.sql : concat("CAST(NULL AS ", own->declared, ")");
}

// Whether our own SQL could take the bare name of this column for an item's alias.
bool is_hidden_by_alias(const syntax::Query& root, std::string_view name) {
    const syntax::Select& select = *root.selects[0];
    const auto is_it = [name](const Expr* expr) {
        return !expr->bare().path.empty() && same_text(expr->bare().path.back().text, name);
    };
    const auto hides = [&](const syntax::Item& item) {
        return item.alias && same_text(*item.alias, name) && !is_it(item.value);
    };
    return std::ranges::any_of(select.items, hides) &&
           (select.having != nullptr || select.qualify != nullptr || !root.order_by.empty() ||
            !select.distinct_on.empty() || std::ranges::any_of(select.group_by, is_it));
}

// People read a definition, so one that has a single table names its columns without it.
std::string without_qualifiers(const std::string& sql, const syntax::Query& root) {
    const std::vector<syntax::Table>& from = root.selects[0]->from;
    const Result<std::vector<syntax::Token>> read = syntax::tokenize(sql);
    const auto adds_columns = [](const syntax::Token& token) {
        return token.is_one_of({"select", "json_each", "generate_series"});
    };
    if (!read || from.size() != 1 || from[0].form != syntax::Table::Form::name ||
        std::ranges::count_if(read.value(), adds_columns) != 1)
        return sql;
    const std::vector<syntax::Token>& tokens = read.value();
    std::string out;
    std::size_t copied = 0;
    for (std::size_t at = 1; at + 2 < tokens.size(); ++at) {
        const std::string name = syntax::token_value(tokens[at + 2]);
        const bool is_searched = name == "*" && tokens[at + 2].is_name();
        if (!tokens[at + 1].is(".") || tokens[at - 1].is_word("from") || is_searched || is_hidden_by_alias(root, name))
            continue;
        out += sql.substr(copied, tokens[at].position - copied);
        copied = tokens[at + 2].position;
    }
    return out + sql.substr(copied);
}

}  // namespace

Translation Translator::run_stored(const syntax::Query& root, const StoredQuery& stored, bool has_local_times) {
    stored_.emplace(stored);
    for (const syntax::Select* select : root.selects)
        stored_->shows_star |= std::ranges::count(select->items, nullptr, &syntax::Item::value) > 0;
    if (stored.definition.follows_readers_zone()) {
        CHECK(session_.time_zone == "UTC");
        view_ = View{has_local_times || std::ranges::any_of(tree_.exprs, converts_zone)};
    }
    refuse_spoiled_view();
    Translation out = run(root);
    out.has_local_times = out.has_local_times || (view_ && view_->computes_local_times);
    if (!out.error) out.error = unstorable(out);
    if (out.error) return {out.error};
    if (keeps_aliases()) out.sql = without_qualifiers(out.sql, root);
    constexpr std::string_view select = "SELECT ";
    for (std::size_t i = 0, count = keeps_aliases() ? out.respellings.size() : 0; i < count; ++i)
        if (const Respelling one = out.respellings[i]; one.translated.find('(') != std::string::npos)
            out.respellings.push_back(
                {without_qualifiers(concat(select, one.translated), root).substr(select.size()), one.written});
    if (stored_->shows_star && stored_->freezes_star)
        out.notices.emplace_back("the * of this query stands for the present columns, and gets no new ones");
    for (const Column& column : out.columns)
        if (is_array(column.type)) out.notices.push_back(concat("column ", column.name, " is JSON, and not an array"));
    return out;
}

// Over HTTP, our own calendar functions follow the query's zone, and in a view the binder gives them the reader's. A
// query on the port would count in UTC, so it is refused where that differs.
void Translator::keep_zone_of_query(const Expr& call, Values& args, Type gives) {
    std::optional<record::Interval> step;  // by which it cuts its times
    const record::Interval month{1, 0};
    const auto constant = [&args](std::size_t i) { return args[i].constant.value_or(""); };
    if (call.text == "bucket" && args.size() == 2) {
        const std::optional<std::int64_t> ms = record::parse_duration_ms(constant(1));
        step = ms ? record::Interval{0, *ms} : record::parse_interval(constant(1)).value_or(month);
    } else if (call.text == "date_diff") {
        step = record::interval_of_unit(constant(0)).value_or(month);
    } else if (call.text == "datetime" || (call.text == "strftime" && constant(0).find("%s") == std::string::npos)) {
        step = month;
    }
    const bool counts_hours = call.text == "date_diff" && step && step->months == 0 && step->ms < 86'400'000;
    for (Value& arg : args) {
        if (arg.type == Type::timestamp && !is_moment(gives)) arg.sql = local_time_of(arg);
        if (arg.type != Type::timestamptz || !step) continue;
        if (view_ && counts_hours) arg.sql = "weir_local(" + arg.sql + ", 'UTC')";  // a change of clocks adds none
        if (!sql::moves_buckets(session_.time_zone, *step)) continue;
        fail(call.token, "0A000",
             concat("on this port, ", call.text,
                    "() of a timestamptz would count in UTC, and not in the session's time zone ", session_.time_zone,
                    call.text == "bucket" ? ". Write date_trunc('day', x), or name a zone: bucket(x, '1d', 'UTC')"
                                          : ". Give it x::timestamp for the session's clock, or x AT TIME ZONE 'UTC'"));
    }
}

void Translator::refuse_spoiled_view() {
    for (const Expr& expr : tree_.exprs) {
        if (reads_session(expr))
            fail(expr.token, "0A000",
                 concat(
                     "a definition cannot ask for the ", tree_.tokens[expr.span.first].text,
                     " of each reader; use it in the query that reads the result, or write a column's name in quotes"));
    }
    for (const syntax::Select& select : tree_.selects)
        for (const syntax::Table* table : tables_of(select.from))
            if (table->form == syntax::Table::Form::name && catalog_source(without_database(table->name), "t"))
                fail(table->span.first, "0A000",
                     concat("a definition cannot read ", table->name, "; read a table of sys"));
}

// Gives the items distinct names, and our own types if they can become columns of the view.
void Translator::shape_for_view(const syntax::Select& select, std::vector<Field>& items) {
    if (!stored_) return;
    const bool may_be_shown = stored_->shows_star || std::ranges::count(root_->selects, &select) > 0;
    for (std::size_t i = 0; i < items.size(); ++i) {
        Field& item = items[i];
        const std::string name = item.alias.empty() ? item.name : item.alias;
        item.alias = name;
        for (std::size_t number = i + 1; syntax::find_named(std::span(items).first(i), item.alias, &Field::alias);
             ++number)
            item.alias = concat(name, '_', number);
        if (!may_be_shown || !item.star.empty() || item.value.shown_modifier() >= 0) continue;
        if (view_ && view_->has_local_times && item.value.type == Type::timestamp && item.value.sql != "NULL")
            item.value = timestamp_at(local_time_of(item.value));
        // A derived stream or table has no type for a result that may be an integer or a fraction.
        const bool may_be_mixed = is_flow() && stored_->definition.kind != Definition::Kind::view &&
                                  (item.value.type == Type::float4 || item.value.type == Type::float8) &&
                                  item.value.sql.ends_with(')');
        item.value.sql = as_view_column(item.value, !keeps_aliases() || may_be_mixed);
    }
}

// Returns the name of an item as the client has spelled it. The lexer has put it in lower case.
std::string Translator::spelled(const syntax::Item& item, const std::string& name) const {
    CHECK(stored_.has_value());
    std::size_t token = item.span.last - 1;
    if (item.alias) token += tree_.tokens[item.span.last].is_word("as") ? 2 : 1;
    const std::string_view written = stored_->text.substr(tree_.tokens[token].position, name.size());
    return same_text(written, name) ? std::string(written) : name;
}

void Translator::note_frozen_stars(const Selected& selected) {
    const auto is_frozen = [&selected](const Field& item) {
        return !item.star.empty() && !selected.keeps_star(item.star);
    };
    if (stored_ && std::ranges::any_of(selected.items, is_frozen)) stored_->freezes_star = true;
}

std::string Translator::on_readers_clock(const std::string& sql) const {
    return view_ ? shifted(sql, text_value("UTC"), false) : sql;
}

// No instant shows a time that the reader's clock skips, and two show one that it repeats. The clock itself stays an
// instant, because a flow that copies the view must recognize it.
void Translator::hold_as_local_time(const Expr& expr, Value& time) {
    if (!view_ || time.type != Type::timestamp || time.constant || time.sql == "NULL" || contains(expr, reads_clock))
        return;
    view_->computes_local_times = true;
    if (!view_->has_local_times || time.as_local_time.empty()) return;
    time.sql = time.as_local_time;
    time.is_on_readers_clock = false;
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

std::optional<Problem> unstorable(const Translation& query) {
    if (!query.parameters.empty())
        return Problem{"0A000", "the query of a definition cannot have parameters such as $1"};
    const auto column = std::ranges::find(query.columns, true, &Column::has_months);
    if (column == query.columns.end()) return std::nullopt;
    return Problem{"0A000", concat("a definition cannot keep the months of the interval ", column->name,
                                   "; select extract(... FROM x) or x::text instead")};
}

std::string in_own_type(Type type, const std::string& sql) {
    const std::string_view own = type == Type::time                             ? "TIME"
                                 : type == Type::numeric                        ? "DECIMAL"
                                 : type == Type::float4 || type == Type::float8 ? "REAL"
                                                                                : "";
    return own.empty() ? sql : concat("CAST(", sql, " AS ", own, ")");
}

}  // namespace weir::pgsql
