#include "sql/refresh.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/edits.h"
#include "binder/unnest.h"
#include "record/time.h"
#include "sql/customer_clause.h"
#include "sql/origin.h"
#include "sql/parse/parsers.h"
#include "sql/same_sql.h"
#include "syntax/parser.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::int64_t refresh_every_ms_min = 100, refresh_timeout_ms_max = 3'600'000;

// Returns the token behind the query. Nothing: the statement has no REFRESH EVERY.
std::optional<std::size_t> refresh_clauses_at(const Cursor& cursor) {
    std::size_t key_at = SIZE_MAX;
    for (std::size_t ahead = 0; cursor.peek(ahead).kind != TokenKind::end; ++ahead) {
        const Token &word = cursor.peek(ahead), &next = cursor.peek(ahead + 1), &value = cursor.peek(ahead + 2);
        if (word.is_word("PRIMARY") && next.is_word("KEY")) key_at = std::min(key_at, ahead);
        // A column or a table can be called refresh, and have the alias every.
        const bool has_value = value.kind == TokenKind::duration || value.kind == TokenKind::number ||
                               value.kind == TokenKind::string || value.is_word("INTERVAL");
        if (word.is_word("REFRESH") && next.is_word("EVERY") && has_value) return cursor.at() + std::min(key_at, ahead);
    }
    return std::nullopt;
}

// From the name to AS.
Result<CreateView> parse_refreshed_head(Cursor& cursor, bool or_replace) {
    CreateView view;
    view.or_replace = or_replace;
    view.is_row_view = true;
    std::tie(view.name, view.if_not_exists) = TRY(parse_new_name(cursor, "VIEW", or_replace));
    if (cursor.peek().is("("))
        for (NameAt& column : TRY(cursor.names("VIEW", "a column of the view", "the columns of the view")))
            view.refresh.columns.push_back(std::move(column.name));
    TRY(parse_clauses_of_name(cursor, view.is_protected, view.customers));
    TRY(parse_origin(cursor, view.origin));
    if (cursor.sees({"REFRESH"}))
        return cursor.error(
            "REFRESH EVERY comes after the query: CREATE MATERIALIZED VIEW name AS ... REFRESH EVERY 1m");
    TRY(cursor.expect({"AS"}));
    return view;
}

Status parse_refresh_clause(Cursor& cursor, CreateView& view) {
    RefreshRule& rule = view.refresh;
    if (TRY(cursor.accept_once({"REFRESH", "EVERY"}))) {
        rule.every_ms = TRY(parse_fixed_length(cursor, "REFRESH EVERY"));
        if (rule.every_ms < refresh_every_ms_min)
            return cursor.error(cursor.previous(), "REFRESH EVERY needs at least 100ms");
    } else if (TRY(cursor.accept_once({"PRIMARY", "KEY"}))) {
        for (NameAt& column : TRY(parse_primary_key(cursor)))
            rule.primary_key.push_back(std::move(column.name));
    } else if (TRY(cursor.accept_once({"TIMEOUT"}))) {
        rule.timeout_ms = TRY(cursor.duration("TIMEOUT"));
        if (rule.timeout_ms == 0 || rule.timeout_ms > refresh_timeout_ms_max)
            return cursor.error(cursor.previous(), "TIMEOUT must be between 1ms and 1h");
    } else if (TRY(cursor.accept_once({"ZONE"}))) {
        rule.zone = TRY(cursor.filled_string("a time zone after ZONE"));
    } else if (TRY(cursor.accept_once({"SESSION", "ZONE"}))) {
        rule.session_zone = TRY(cursor.filled_string("a time zone after ZONE"));
    } else if (TRY(cursor.accept_once({"FROM", "RETAINED"}))) {
        view.from_retained = true;
    } else if (TRY(cursor.accept_once({"SEMANTICS"}))) {
        view.semantics = static_cast<int>(TRY(cursor.integer("SEMANTICS", since::refreshed_views, semantics_newest)));
        view.printed = TRY(parse_printed(cursor));
        read_printed_columns(view);
        if (cursor.accept({"REVISION"})) TRY(parse_view_history(cursor, view));
    } else {
        return cursor.unexpected({"PRIMARY KEY", "TIMEOUT", "ZONE", "or the end of the statement"});
    }
    return {};
}

std::string names_in_parentheses(std::vector<std::string> names) {
    for (std::string& name : names)
        name = quoted_if_needed(name);
    return concat(" (", join_with(names, ", "), ')');
}

// In GROUP BY, a column of a source comes before an alias of the same name.
bool may_be_source_column(const BoundSql& query, const syntax::Item& item, const std::string& name) {
    const auto has_it = [&name](const BoundSql::Table& table) { return find_named(table.columns, name) != nullptr; };
    const auto names_it = [&name](const syntax::Expr& part) {
        return part.kind == syntax::Kind::column && same_word(part.path.back().text, name);
    };
    return std::ranges::any_of(query.tables, has_it) || contains(*item.value, names_it);
}

// NOLINTNEXTLINE(misc-no-recursion): an alias calls no other
bool is_volatile_part(const syntax::Expr& part) {
    if (part.kind == syntax::Kind::clock) return true;
    if (part.kind == syntax::Kind::string)
        return same_word(part.text, "now") || same_word(part.text, "today") || same_word(part.text, "yesterday") ||
               same_word(part.text, "tomorrow");
    if (part.kind != syntax::Kind::call) return false;
    if (const types::Alias* alias = types::find_alias(part.text, part.args.size()))
        return is_volatile_query(concat("SELECT ", alias->form));
    const types::Function* function = types::find_function(part.text, part.args.size());
    if (function == nullptr) return false;
    if (function->kind != types::Kind::scalar) return function->flows == types::Flows::clock;
    // Without a time, date(), strftime(format) and others take the present one.
    const bool lacks_time = (part.args.empty() && function->parameters.count > 0) ||
                            (part.args.size() == 1 && (part.text == "strftime" || part.text == "age"));
    return lacks_time || function->flows == types::Flows::clock || function->flows == types::Flows::chance;
}

// A view's query without ZONE, OFFSET and WINDOW (...), which only views can say, and the values of those clauses.
struct WindowWords {
    std::string query, zone = {}, offset = {};
    std::string kind = {};  // of ksqlDB's WINDOW TUMBLING (...)
};
WindowWords cut_window_words(std::string_view query) {
    WindowWords out{std::string(query)};
    const Result<std::vector<Token>> read = tokenize(query);
    for (std::size_t at = 1; read && at + 2 < read.value().size(); ++at) {
        const std::vector<Token>& tokens = read.value();
        std::size_t last = at + 1;
        if (tokens[at].is_word("ZONE") && !tokens[at - 1].is_word("TIME") && tokens[last].kind == TokenKind::string) {
            out.zone = tokens[last].text;
        } else if (tokens[at].is_word("OFFSET") && tokens[last].kind == TokenKind::duration) {
            out.offset = concat("INTERVAL ", quote_string(tokens[last].text));
        } else if (tokens[at].is_word("WINDOW") && tokens[last].is_one_of({"TUMBLING", "HOPPING", "SESSION"}) &&
                   tokens[at + 2].is("(")) {
            out.kind = lower_ascii(tokens[last].text);
            while (last + 2 < tokens.size() && !tokens[last].is(")"))
                ++last;
        } else {
            continue;
        }
        std::fill_n(&out.query[tokens[at].position], tokens[last].end() - tokens[at].position, ' ');
    }
    return out;
}

// Returns the call of bucket() that gives the start of a TUMBLE's window, or of a HOP's slide.
std::string bucket_for(const syntax::Tree& tree, const syntax::Table& window, const WindowWords& words,
                       std::string time) {
    const syntax::Expr* const named = syntax::window_time_column(window);
    time = named != nullptr ? std::string(tree.text(named->span)) : quoted_if_needed(time);
    const bool is_third = window.args.size() > 2 && (named != nullptr || same_word(window.name, "hop"));
    const syntax::Expr& length = *window.args[is_third ? 2 : 1];
    std::string size = length.kind == syntax::Kind::interval ? length.args[0]->text : length.text;
    if (length.kind == syntax::Kind::interval && !length.text.empty()) append_all(size, " ", length.text);
    return concat("bucket(", time, words.offset.empty() ? "" : " - ", words.offset, ", ", quote_string(size),
                  words.zone.empty() ? "" : ", ", words.zone, words.offset.empty() ? ")" : ") + ", words.offset);
}

}  // namespace

Result<std::optional<CreateView>> parse_refreshed_view(Cursor& cursor, bool or_replace) {
    const std::optional<std::size_t> end = refresh_clauses_at(cursor);
    if (!end) return std::optional<CreateView>();
    CreateView view = TRY(parse_refreshed_head(cursor, or_replace));
    if (cursor.at() >= *end || !(cursor.sees_any({"SELECT", "WITH", "VALUES"}) || cursor.peek().is("(")))
        return cursor.unexpected({"SELECT", "WITH", "VALUES"});
    if (const std::size_t clause = view_query_end(cursor, cursor.at()); clause < *end)
        return cursor.error(clause,
                            concat(cursor.token(clause).text, " cannot stand before REFRESH EVERY: leave it out"));
    view.query = cursor.placed({cursor.at(), *end});
    for (cursor.back_to(*end); !cursor.at_end();)
        TRY(parse_refresh_clause(cursor, view));
    if (!view.is_refreshed()) return cursor.unexpected({"REFRESH EVERY"});
    std::vector<std::string> inputs;
    for (Printed& input : notes_in(view, printed_input))
        inputs.push_back(std::move(input.written));
    // It may be in PostgreSQL's dialect, so a query that does not parse is reported when it is compiled.
    if (view.printed.empty())
        if (auto reads = query_reads(view.query.sql, [](std::string_view) { return nullptr; }))
            inputs = std::move(reads).value().tables;
    if (!inputs.empty()) view.stream = inputs[0];
    for (std::size_t i = 1; i < inputs.size(); ++i)
        view.joins.push_back({Join::Kind::inner, false, inputs[i], inputs[i], {}});
    return std::optional(std::move(view));
}

std::vector<Printed> notes_in(const CreateView& view, std::string_view kind) {
    std::vector<Printed> notes;
    for (const Printed& one : view.printed)
        if (one.written.starts_with(kind)) notes.push_back({one.written.substr(kind.size()), one.type, {}});
    return notes;
}

void set_note(CreateView& view, std::string written, std::string value) {
    std::erase_if(view.printed, [&written](const Printed& one) { return one.written == written; });
    view.printed.push_back({written, std::move(value), std::move(written)});
}

std::string refreshed_text(const CreateView& view, std::string_view gap) {
    const RefreshRule& rule = view.refresh;
    std::string text =
        concat(quoted_if_needed(view.name), rule.columns.empty() ? "" : names_in_parentheses(rule.columns),
               customer_text(view.customers), view.is_protected ? " PROTECTED" : "", origin_clause(view.origin), " AS",
               gap, view.query.sql, gap, "REFRESH EVERY ", record::format_duration(rule.every_ms));
    if (!rule.primary_key.empty()) append_all(text, " PRIMARY KEY", names_in_parentheses(rule.primary_key));
    if (rule.timeout_ms != RefreshRule().timeout_ms)
        append_all(text, " TIMEOUT ", record::format_duration(rule.timeout_ms));
    if (!rule.zone.empty()) append_all(text, " ZONE ", quote_string(rule.zone));
    if (!rule.session_zone.empty()) append_all(text, " SESSION ZONE ", quote_string(rule.session_zone));
    return text;
}

std::optional<AsRefreshed> as_refreshed(std::string_view statement) {
    Result<std::vector<Token>> tokens = tokenize(statement);
    if (!tokens) return std::nullopt;
    Cursor cursor(std::move(tokens).value());
    if (!cursor.accept({"CREATE"})) return std::nullopt;
    const bool or_replace = cursor.accept({"OR", "REPLACE"});
    if (!cursor.accept({"MATERIALIZED", "VIEW"}) || refresh_clauses_at(cursor)) return std::nullopt;
    Result<CreateView> view = parse_refreshed_head(cursor, or_replace);
    if (!view || cursor.at_end()) return std::nullopt;
    const std::size_t end = view_query_end(cursor, cursor.at());
    view.value().query = cursor.placed({cursor.at(), end});
    view.value().refresh.every_ms = 60'000;
    cursor.back_to(end);
    return AsRefreshed{std::move(view).value(), !cursor.at_end()};
}

std::optional<WithoutWindow> without_window(std::string_view query,
                                            const std::function<std::string(const std::string&)>& time_of_stream) {
    const WindowWords words = cut_window_words(query);
    const auto parsed = syntax::read_query(words.query, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    std::vector<Edit> edits;
    std::string kind = words.kind, advice = "group by bucket(time, size) in the place of WINDOW", start = "now()";
    for (const syntax::Select& select : tree.selects) {
        for (const syntax::Table* table : tables_of(select.from)) {
            if (table->args.size() < 2 || !types::has_word("tumble hop session", lower_ascii(table->name))) continue;
            kind = lower_ascii(table->name);
            const std::string_view stream = tree.text(table->args[0]->span);
            edits.push_back(replacing(tree, table->span, std::string(stream)));
            start = bucket_for(tree, *table, words, time_of_stream(syntax::dotted_name(table->args[0]->path)));
            advice = concat("read FROM ", stream, " and write ", start, " for window_start");
        }
    }
    if (kind.empty()) return std::nullopt;
    if (kind.starts_with("hop")) advice += ", and combine each window's buckets with OVER (ORDER BY ... RANGE ...)";
    if (kind == "session")
        advice =
            "number the sessions with lag() and sum(), as the manual's page \"Sessions, funnels, retention and "
            "paths\" shows";
    for (const syntax::Expr& expr : tree.exprs)
        if (!expr.path.empty() && types::has_word("window_start window_end", lower_ascii(expr.path.back().text)))
            edits.push_back(replacing(tree, expr.span, concat("(", start, ")")));
    keep_names(tree, edits);
    return WithoutWindow{apply_edits(words.query, 0, words.query.size(), edits).sql, std::move(advice)};
}

std::vector<std::string> distinct_column_names(std::vector<std::string> names) {
    std::vector<std::string> distinct;
    for (std::string& name : names) {
        constexpr std::size_t suffix_bytes = 4;
        if (name.empty() || name.size() + suffix_bytes > limits::name_bytes_max || same_word(name, "true") ||
            same_word(name, "false"))
            name = concat("column_", distinct.size() + 1);
        std::string own = name;
        for (int n = 2; find_named(distinct, own) != nullptr || (n > 2 && find_named(names, own) != nullptr); ++n)
            own = concat(name, '_', n);
        distinct.push_back(std::move(own));
    }
    return distinct;
}

std::vector<std::size_t> grouped_columns(const BoundSql& query) {
    const auto parsed = syntax::read_query(query.sql, syntax::Grammar::weir);
    if (!parsed || parsed.value().root->selects.size() != 1) return {};
    const syntax::Tree& tree = parsed.value().tree;
    const syntax::Select& select = *parsed.value().root->selects[0];
    const auto multiplies_rows = [](const syntax::Expr& part) {
        return part.kind == syntax::Kind::call && is_unnest_name(part.text);
    };
    const auto is_plain = [&](const syntax::Item& item) {
        return item.value != nullptr && !contains(*item.value, multiplies_rows);
    };
    if (select.has_rollup || !std::ranges::all_of(select.items, is_plain)) return {};
    std::vector<std::size_t> places;
    for (const syntax::Expr* term : select.group_by) {
        const auto shows_it = [&](const syntax::Item& item) {
            if (term->kind == syntax::Kind::number)
                return leading_number<std::int64_t>(term->text) == &item - select.items.data() + 1;
            return is_same_expression(tree.text(item.span), tree.text(term->span)) ||
                   (select.aliased(*term) == &item && !may_be_source_column(query, item, term->path[0].text));
        };
        const auto place =
            static_cast<std::size_t>(std::ranges::find_if(select.items, shows_it) - select.items.begin());
        if (place == select.items.size()) return {};
        if (std::ranges::count(places, place) == 0) places.push_back(place);
    }
    return places;
}

// NOLINTNEXTLINE(misc-no-recursion): see is_volatile_part()
bool is_volatile_query(std::string_view query) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    return !parsed || std::ranges::any_of(parsed.value().tree.exprs, is_volatile_part);
}

}  // namespace weir::sql
