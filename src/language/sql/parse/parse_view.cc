// CREATE MATERIALIZED VIEW in its two forms: one that groups a stream, and a row view (sql/row_plan.h).
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "sql/alter_view.h"
#include "sql/parse/parsers.h"
#include "sql/parse/view_aggregates.h"
#include "sql/row_plan.h"
#include "syntax/parser.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <utility>

namespace weir::sql {
namespace {

// Whether a clause begins here that views have and queries do not.
bool begins_view_clause(const Cursor& cursor, std::size_t at) {
    const Token &word = cursor.token(at), &next = cursor.token(at + 1);
    const bool is_value =
        next.kind == TokenKind::duration || next.kind == TokenKind::number || next.kind == TokenKind::string;
    if (word.is_word("EMIT")) return next.is_word("CHANGES") || next.is_word("FINAL");
    if (word.is_word("FROM")) return (next.is_word("NOW") && !cursor.token(at + 2).is("(")) || next.is_word("RETAINED");
    if (word.is_word("KEEP") && next.is_word("FOREVER")) return true;
    if (word.is_word("WITH")) return next.is_word("CURRENT") && cursor.token(at + 2).is_word("TABLES");
    if (word.is_word("MAX")) return next.kind == TokenKind::number && cursor.token(at + 2).is_word("PAIRS");
    if ((word.is_word("ALLOW") && next.is_word("PARTIAL")) || (word.is_word("FOLLOW") && next.is_word("TABLES")))
        return !cursor.token(at - 1).is_one_of({"FROM", "JOIN"});
    return is_value && word.is_one_of({"LATENESS", "KEEP", "SEMANTICS"});
}

bool has_any_word(const Cursor& cursor, TokenSpan span, std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(cursor.tokens().subspan(span.first, span.last - span.first),
                               [words](const Token& token) { return token.is_one_of(words); });
}

// Returns the first clause that asks for a join on arrival, or else "".
std::string_view arrival_clause(const Cursor& cursor, TokenSpan span) {
    for (std::size_t at = span.first; at < span.last; ++at) {
        const Token &word = cursor.token(at), &next = cursor.token(at + 1);
        if (word.is_word("PROCTIME")) return "FOR SYSTEM_TIME AS OF PROCTIME()";
        if (word.is_word("WAIT") && next.kind == TokenKind::duration) return "WAIT";
        if (word.is_word("DISCARD") && next.is_word("UNMATCHED")) return "DISCARD UNMATCHED";
    }
    return {};
}

// The grammar of queries does not have the clauses of views, so their tokens say where a view's query ends.
struct QueryBounds {
    std::size_t end = 0;                 // the token behind the query
    std::size_t inner_clause = 0;        // a clause of a view that stands in parentheses; 0: none
    std::size_t first_where = SIZE_MAX;  // the first WHERE or HAVING, also the WHERE of a FILTER
    bool is_union = false;               // it has UNION outside of parentheses
};

QueryBounds bounds_of(const Cursor& cursor, std::size_t first) {
    QueryBounds bounds{first};
    bool has_from = false;  // a stream may be called `now`
    for (int depth = 0; cursor.token(bounds.end).kind != TokenKind::end; ++bounds.end) {
        const Token &token = cursor.token(bounds.end), &next = cursor.token(bounds.end + 1);
        const bool is_clause = has_from && begins_view_clause(cursor, bounds.end);
        if (depth == 0 &&
            (is_clause || token.is(";") || (has_from && token.is_word("KEEP") && next.is_word("HISTORY"))))
            break;
        if (is_clause && !token.is_word("SEMANTICS")) bounds.inner_clause = bounds.end;
        depth += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        has_from = has_from || token.is_word("FROM");
        bounds.is_union = bounds.is_union || (depth == 0 && token.is_word("UNION"));
        if (token.is_one_of({"WHERE", "HAVING"})) bounds.first_where = std::min(bounds.first_where, bounds.end);
    }
    return bounds;
}

// Whether the statement has a name such as `stream.column`. A stored view must be read as it always was. It says its
// SEMANTICS, and has an alias if it needs one, so its answer is no.
bool qualifies_by_stream(const Cursor& cursor, std::string_view stream) {
    const std::span<const Token> tokens = cursor.tokens();
    bool is_found = false;
    for (std::size_t i = 1; i + 2 < tokens.size(); ++i) {
        if (tokens[i].is_word("SEMANTICS") && tokens[i + 1].kind == TokenKind::number && !tokens[i + 2].is(")"))
            return false;
        is_found = is_found || (is_qualified_name(cursor, {i, i + 3}) && !tokens[i - 1].is(".") &&
                                same_word(token_value(tokens[i]), stream));
    }
    return is_found;
}

// What chooses the engine of a view. Stored views are parsed at each start, so their answers must not change.
struct QueryTraits {
    bool is_nested = false;    // it has a SELECT in parentheses
    bool has_top = false;      // it has LIMIT, QUALIFY, OVER or UNION
    bool has_window = false;   // its FROM begins with a window or another function
    bool reads_clock = false;  // it asks for the time after a WHERE or HAVING

    bool is_plain() const { return !is_nested && !has_top; }

    // The tree may be incomplete. After a syntax error it has the nodes up to that place.
    void add(const syntax::Tree& tree, const QueryBounds& bounds) {
        for (const syntax::Query& query : tree.queries) {
            const std::size_t first = query.span.first;
            is_nested = is_nested || (first < bounds.end && tree.tokens[first - 1].is("(") &&
                                      tree.tokens[first].is_one_of({"SELECT", "WITH"}));
            has_top = has_top || query.limit != nullptr;
        }
        for (const syntax::Select& select : tree.selects) {
            has_top = has_top || select.qualify != nullptr || select.compound == syntax::Compound::union_all ||
                      select.compound == syntax::Compound::union_distinct;
            has_window = has_window || (!select.from.empty() && select.from[0].form == syntax::Table::Form::function);
        }
        for (const syntax::Expr& expr : tree.exprs) {
            has_top = has_top || expr.over != nullptr;
            const bool is_clock = expr.is_call("now") || expr.is_call("ago") || expr.is_call("today") ||
                                  (expr.kind == syntax::Kind::clock && expr.text != "current_time");
            reads_clock = reads_clock || (is_clock && expr.token > bounds.first_where && expr.token < bounds.end);
        }
    }
};

void add_source(const syntax::Tree& tree, const syntax::Table& table, const std::vector<std::string>& with,
                CreateView& view) {
    const bool is_window =
        !table.args.empty() && table.args[0]->path.size() == 1 && !same_word(table.name, "json_each");
    if (table.form != syntax::Table::Form::name && !is_window) return;
    const std::string& name = is_window ? table.args[0]->path[0].text : table.name;
    // Before SEMANTICS 7, a window reads a stream even if WITH has a query of that name.
    if ((!is_window || view.semantics == 0 || view.semantics >= since::windows_over_rows) && find_named(with, name))
        return;
    const auto position = static_cast<std::int64_t>(tree.begin(table.span));
    if (view.stream.empty()) {
        view.stream = name;
        view.stream_position = position;
    } else {
        view.joins.push_back({Join::Kind::inner, false, name, name, {}, position});
    }
}

// The first is CreateView::stream, and the others are its joins. A key's scope is checked against these, so the planner
// reads no source that is not among them.
void list_sources(const syntax::Tree& tree, const syntax::Query& query, std::vector<std::string> with,
                  CreateView& view) {
    for (const syntax::CommonTable& named : query.with) {
        list_sources(tree, *named.query, with, view);
        with.push_back(named.name);
    }
    const auto list_subquery = [&](const syntax::Expr& part) {
        if (part.query != nullptr) list_sources(tree, *part.query, with, view);
        return true;
    };
    for (const syntax::Select* select : query.selects) {
        for (const syntax::Table* table : tables_of(select->from)) {
            if (table->query != nullptr) list_sources(tree, *table->query, with, view);
            add_source(tree, *table, with, view);
        }
        for (const syntax::Expr* part : parts_of(*select))
            walk(*part, list_subquery);
    }
    for (const syntax::Sort& sort : query.order_by)
        walk(*sort.value, list_subquery);
}

Error refuse_view_clause(const Cursor& cursor, const Token& word) {
    return cursor.unsupported(word, place_of(word) +
                                        ": LATENESS, KEEP, EMIT and FROM NOW belong to a view that only groups one "
                                        "stream: create that view first, and read it in this one");
}

// What follows the query of a row view. False: it names a SEMANTICS that has no row views.
Result<bool> parse_row_view_clauses(Cursor& cursor, TokenSpan query, CreateView& view) {
    const bool may_roll_up =
        has_any_word(cursor, query, {"window_start", "bucket", "time_bucket", "date_trunc", "date"});
    const bool follows_tables = cursor.accept({"FOLLOW", "TABLES"});  // as every row view does
    if (may_roll_up && !cursor.sees({"KEEP", "HISTORY"}) && cursor.accept({"KEEP"})) {
        view.keep_ms = cursor.accept({"FOREVER"}) ? record::retain_forever_ms : TRY(cursor.duration("KEEP"));
        if (view.keep_ms == 0) return cursor.error(cursor.previous(), "KEEP needs a duration above zero");
    }
    if (cursor.accept({"MAX"})) {
        view.key_pairs_max = static_cast<std::uint64_t>(TRY(cursor.integer("MAX", 4, key_pairs_default)));
        if (!cursor.accept({"PAIRS", "PER", "KEY"})) return cursor.unexpected({"PAIRS PER KEY"});
    }
    cursor.accept({"EMIT", "CHANGES"});
    if (!follows_tables) cursor.accept({"FOLLOW", "TABLES"});
    view.from_retained = cursor.accept({"FROM", "RETAINED"});
    view.keeps_history = !view.from_retained && cursor.accept({"KEEP", "HISTORY"});
    view.allows_partial = cursor.accept({"ALLOW", "PARTIAL"});
    view.takes_current_tables = cursor.accept({"WITH", "CURRENT", "TABLES"});
    if (!cursor.accept({"SEMANTICS"})) return true;
    const Result<std::int64_t> said = cursor.integer("SEMANTICS", since::row_views, semantics_newest);
    if (!said) return false;
    view.semantics = static_cast<int>(said.value());
    view.printed = TRY(parse_printed(cursor));
    read_printed_columns(view);
    if (cursor.accept({"REVISION"})) TRY(parse_view_history(cursor, view));
    view.rebuilds = cursor.accept({"REBUILD"});
    return true;
}

// Whether FROM begins with a window that names its time, as one over a table does, and the error is not about that.
bool has_window_with_time(const syntax::Tree& tree, const syntax::Query& query, const Error& error) {
    const std::vector<syntax::Table>& from = query.selects[0]->from;
    if (from.empty() || syntax::window_time_column(from[0]) == nullptr) return false;
    return std::cmp_less(error.position, tree.begin(from[0].span)) ||
           std::cmp_greater_equal(error.position, tree.end(from[0].span));
}

// The view's query begins at token `first`. `named` has only the view's name. `grouping`: the statement read as a view
// that groups a stream; it is the answer unless only a row view can say the query. `is_ungrouped`: that reading has
// failed only because the query has no aggregate and no GROUP BY, which is fine over a table.
Result<CreateView> parse_either_view(Cursor& cursor, std::size_t first, CreateView named, Result<CreateView> grouping,
                                     bool is_ungrouped) {
    const QueryBounds bounds = bounds_of(cursor, first);
    TokenSpan span{first, bounds.end};
    // Stored flows that join the view were planned by this rule, so IS DISTINCT FROM must go on counting.
    named.says_grouping = has_any_word(cursor, span, {"GROUP", "DISTINCT", "PARTITION"});
    for (std::size_t at = span.first; at < span.last; ++at)
        if (cursor.token(at).is_word("UNION") && !cursor.token(at + 1).is_word("ALL")) named.says_grouping = true;
    QueryTraits traits;
    if (const syntax::Tree* expressions = cursor.parsed_expressions()) traits.add(*expressions, bounds);
    if (grouping && traits.is_nested)
        grouping = cursor.unsupported(cursor.token(first),
                                      needs_semantics("a view with a subquery", since::query_syntax) + " or later");
    if (grouping && traits.reads_clock &&
        (grouping.value().semantics == 0 || grouping.value().semantics >= since::clock_in_groups ||
         grouping.value().is_semantics_implied))
        grouping = cursor.unsupported(
            cursor.token(bounds.end),
            "a view that reads the clock cannot have LATENESS, KEEP, EMIT or FROM NOW: leave that out");
    if (grouping) {
        CreateView& view = grouping.value();
        view.query = cursor.placed(span);
        view.says_grouping = named.says_grouping;
        for (const Token& later : cursor.tokens().subspan(span.last))  // HAVING may follow EMIT
            if (later.is_word("HAVING")) view.query.sql += " HAVING " + view.having_sql;
        return grouping;
    }
    if (span.empty()) return grouping;
    if (cursor.token(first).is("(") && cursor.token(span.last - 1).is(")") && !bounds.is_union)
        span = {first + 1, span.last - 1};

    const std::vector<Token> tokens = cursor.tokens_before(span.last);
    syntax::Tree tree(tokens);
    const auto query = parse_query(tree, syntax::Grammar::weir, span.first);
    traits.add(tree, bounds);
    const Token& after = cursor.token(bounds.end);
    const bool may_be_over_table = query &&
                                   (after.kind == TokenKind::end || after.is(";") || after.is_word("SEMANTICS")) &&
                                   has_window_with_time(tree, *query.value(), grouping.error());
    const bool follows_tables = has_any_word(cursor, {bounds.end, cursor.tokens().size()}, {"FOLLOW", "PAIRS"});
    const std::string_view arrival = query ? "" : arrival_clause(cursor, span);
    if (!arrival.empty() && traits.reads_clock)
        return cursor.unsupported(cursor.token(first), concat("a view that reads the clock cannot have ", arrival,
                                                              ". Leave that out to join the present table"));
    if (!arrival.empty() && (is_ungrouped || follows_tables || !traits.is_plain()))
        return cursor.unsupported(
            cursor.token(first),
            concat(arrival, " belongs to a view that only groups one stream, or to a derived stream: ",
                   is_ungrouped && !follows_tables && traits.is_plain()
                       ? concat("write CREATE STREAM ", quoted_if_needed(named.name), " AS ", cursor.text(span))
                       : "create that first, and read it in this view"));
    if (traits.is_plain() && traits.has_window && !follows_tables && !traits.reads_clock && !may_be_over_table)
        return grouping;
    if (bounds.inner_clause != 0) return refuse_view_clause(cursor, cursor.token(bounds.inner_clause));
    if (!query)
        return traits.is_plain() && !is_ungrouped && query.error().reason != Reason::unsupported_syntax
                   ? grouping.error()
                   : query.error();
    named.is_row_view = true;
    named.query = cursor.placed(span);

    cursor.back_to(bounds.end);
    if (!TRY(parse_row_view_clauses(cursor, span, named))) return grouping;
    list_sources(tree, *query.value(), {}, named);
    if (named.stream.empty()) return grouping;
    if (cursor.at_end()) return named;
    if (traits.is_plain() && !follows_tables &&
        grouping.error().position >= static_cast<std::int64_t>(cursor.token(bounds.end).position))
        return grouping;
    return refuse_view_clause(cursor, cursor.peek());
}

// One SELECT item before GROUP BY is known.
struct Item {
    const syntax::Expr* value = nullptr;
    TokenSpan span;
    std::string alias;                       // empty: none
    std::optional<AggregateCall> aggregate;  // where it is one as a whole
    bool has_aggregate = false;
};

class ViewParser {
  public:
    ViewParser(Cursor& cursor, bool may_imply_alias) : cursor_(cursor), may_imply_alias_(may_imply_alias) {}

    bool has_implied_alias() const { return has_implied_alias_; }

    Result<CreateView> parse(bool or_replace) {
        view_.or_replace = or_replace;
        std::tie(view_.name, view_.if_not_exists) = TRY(parse_new_name(cursor_, "VIEW", or_replace));
        TRY(parse_clauses_of_name(cursor_, view_.is_protected, view_.customers));
        TRY(parse_origin(cursor_, view_.origin));
        TRY(cursor_.expect({"AS"}));
        const std::size_t first = cursor_.at();
        CreateView named = view_;
        Result<CreateView> grouping = parse_grouping();
        return parse_either_view(cursor_, first, std::move(named), std::move(grouping), is_ungrouped_);
    }

  private:
    Result<CreateView> parse_grouping() {
        const Token& select = cursor_.peek();
        TRY(cursor_.expect({"SELECT"}));
        if (cursor_.sees({"DISTINCT"}))
            return cursor_.unsupported(
                "a view with a window cannot have SELECT DISTINCT: GROUP BY makes rows distinct");
        do {
            TRY(item());
        } while (cursor_.accept_op(","));
        if (!cursor_.accept({"FROM"})) return cursor_.unexpected({"FROM", "','"});
        const std::size_t source = cursor_.at();
        TRY(parse_source(cursor_, view_));
        // Nodes of all versions resolve qualifiers only in a view with an alias or a join, so it is stored as `s AS s`.
        has_implied_alias_ = may_imply_alias_ && view_.alias.empty() && view_.joins.empty() &&
                             qualifies_by_stream(cursor_, view_.stream);
        if (has_implied_alias_) view_.alias = view_.stream;
        // With ksqlDB's WINDOW clause, GROUP BY leaves the window out.
        for (std::size_t i = source + 1; i < cursor_.at(); ++i)
            implies_window_ = implies_window_ || (cursor_.token(i).is_word("WINDOW") && cursor_.token(i + 2).is("("));
        if (cursor_.accept({"WHERE"})) {
            const TokenSpan where = TRY(cursor_.tree("the condition after WHERE"))->span;
            view_.where_sql = cursor_.text(where);
            view_.where_places = cursor_.places(where);
        }
        TRY(group_by(select));
        TRY(trailing());
        TRY(check_sessions());
        TRY(resolve_items());
        TRY(show_implied_window());
        TRY(resolve_expressions());
        const auto is_ordered = [](const ViewItem& one) {
            return !one.second_sql.empty() &&
                   (one.aggregate == AggregateKind::first || one.aggregate == AggregateKind::last);
        };
        if (std::ranges::any_of(view_.items, is_ordered) || std::ranges::any_of(view_.inner_aggregates, is_ordered))
            cursor_.require(since::ordered_aggregates);
        if (std::ranges::any_of(cursor_.parsed_expressions()->exprs, orders_by_argument))
            cursor_.require(since::aggregates_by_argument);
        if (std::ranges::any_of(cursor_.parsed_expressions()->exprs, counts_uniques))
            cursor_.require(since::unique_counts);
        TRY(cursor_.settle_semantics(view_.semantics, view_.is_semantics_implied));
        if (const std::string_view feature = general_view_feature(view_);
            semantics_ != nullptr && view_.semantics < since::general_views && !feature.empty())
            return cursor_.error(*semantics_, needs_semantics(feature, since::general_views));
        return std::move(view_);
    }

    Status item() {
        Item item;
        const Token& where = cursor_.peek();
        if (where.is("*")) return cursor_.error(where, "SELECT * in a view: name the GROUP BY terms and aggregates");
        item.value = TRY(cursor_.tree("an expression after SELECT"));
        item.span = item.value->span;
        if (const Token* over = find_over(cursor_, *item.value))
            return cursor_.unsupported(*over, "OVER (window functions) in a view is not built yet");
        if (cursor_.sees({"FILTER"}))
            return cursor_.error("FILTER follows an aggregate: count(*) FILTER (WHERE condition)");
        item.aggregate = TRY(aggregate_of(cursor_, *item.value));
        item.has_aggregate = TRY(find_aggregate(cursor_, *item.value)) != nullptr;
        if (!item.has_aggregate) TRY(refuse_aggregates(cursor_, *item.value));
        if (cursor_.accept({"AS"})) {
            item.alias = TRY(cursor_.name("a name after AS"));
        } else if (cursor_.peek().is_name() && !cursor_.sees({"FROM"}) && !slip_of_from()) {
            item.alias = TRY(cursor_.name("a name"));
        }
        if (item.alias.size() > limits::name_bytes_max)
            return cursor_.error(where, "a column's name has at most 249 bytes");
        if (items_.size() == limits::columns_max) return cursor_.error(where, "a view has at most 200 columns");
        items_.push_back(std::move(item));
        return {};
    }

    // "SELECT a FORM TUMBLE(": an alias does not stand before a name.
    bool slip_of_from() const {
        const Token& token = cursor_.peek();
        return token.kind == TokenKind::word && cursor_.peek(1).is_name() && !cursor_.peek(1).is_word("FROM") &&
               !nearest_word(token.text, {"FROM"}).empty();
    }

    bool has_window() const { return view_.window.kind != WindowKind::none; }

    Status check_window(const Token& clause, std::string_view what) const {
        if (has_window()) return {};
        return cursor_.error(
            clause, concat(what, " needs a window, such as FROM TUMBLE(", quoted_if_needed(view_.stream),
                           ", 1h): without one, a row never ends",
                           what == "KEEP" ? ". Over a view with windows, GROUP BY bucket(window_start, '1d')" : ""));
    }

    Status group_by(const Token& select) {
        const Token& where = cursor_.peek();
        if (!cursor_.sees({"GROUP"}) && !has_window()) {
            if (std::ranges::any_of(items_, &Item::has_aggregate)) return {};
            if (where.kind == TokenKind::word && !nearest_word(where.text, {"GROUP"}).empty())
                return cursor_.unexpected({"GROUP"});
            is_ungrouped_ = true;
            return cursor_.error(select, "a view needs an aggregate or GROUP BY");
        }
        if (!cursor_.sees({"GROUP"})) {
            if (where.kind == TokenKind::word && !cursor_.sees_any({"LATENESS", "EMIT", "ORDER"})) {
                TRY(refuse_clause());
                return cursor_.unexpected({"GROUP", view_.where_sql.empty() ? "WHERE" : "LATENESS", "OFFSET", "EMIT"});
            }
            return cursor_.error(where.kind == TokenKind::end ? select : where,
                                 "a windowed view needs GROUP BY window_start: each row belongs to one window");
        }
        TRY(cursor_.expect({"GROUP", "BY"}));
        if (means_all_items())
            return cursor_.unsupported(
                "GROUP BY ALL is only for queries: in a materialized view, list the terms or their numbers");
        do {
            const syntax::Expr* term = TRY(cursor_.tree("a term after GROUP BY"));
            for (const syntax::Expr* one : term->kind == syntax::Kind::row ? term->args : std::vector{term})
                TRY(group_term(one));
        } while (cursor_.accept_op(","));
        const bool windowed =
            std::ranges::any_of(view_.keys, [](const ViewKey& key) { return key.kind != ViewKey::Kind::expression; });
        implies_window_ = implies_window_ && has_window() && !windowed;
        if (implies_window_) {
            view_.keys.insert(view_.keys.begin(), {"window_start", ViewKey::Kind::window_start, "window_start", {}});
            key_texts_.insert(key_texts_.begin(), Cursor::key_of_name("window_start"));
        } else if (has_window() && !windowed) {
            return cursor_.error(
                where, "GROUP BY must contain window_start or window_end; for totals over all time, read FROM " +
                           quoted_if_needed(view_.stream) + " without a window");
        }
        return {};
    }

    // A stored view may have a column of that name.
    bool means_all_items() const {
        const auto is_all = [this](const Item& item) { return cursor_.token(item.span.first).is_word("ALL"); };
        const auto is_stored = [](const Token& token) { return token.is_word("SEMANTICS"); };
        return cursor_.sees({"ALL"}) && !cursor_.peek(1).is(",") && std::ranges::none_of(items_, is_all) &&
               std::ranges::none_of(cursor_.tokens(), is_stored);
    }

    // Without a bound among the columns, nothing would tell the rows of a group apart.
    Status show_implied_window() {
        const auto is_bound = [this](const ViewItem& item) {
            return same_word(item.name, "window_start") ||
                   (!item.is_aggregate && item.computed_sql.empty() &&
                    view_.keys[static_cast<std::size_t>(item.key)].kind != ViewKey::Kind::expression);
        };
        if (!implies_window_ || std::ranges::any_of(view_.items, is_bound)) return {};
        if (view_.items.size() == limits::columns_max) return cursor_.error("a view has at most 200 columns");
        ViewItem& start = view_.items.emplace_back();
        start.name = "window_start";
        start.key = 0;
        return {};
    }

    Status group_term(const syntax::Expr* term) {
        const Token& where = cursor_.token(term->span.first);
        if (view_.keys.size() == limits::columns_max) return cursor_.error(where, "GROUP BY has at most 200 terms");
        const syntax::Expr* const written = term;
        if (term->kind == syntax::Kind::number)
            term = TRY(ordinal(where))->value;
        else if (term->path.size() == 1)
            term = by_alias(term);
        TRY(refuse_aggregates(cursor_, *term));
        const TokenSpan span = term->span;
        if (span.last == span.first + 1 && !cursor_.token(span.first).is_name())
            return cursor_.error(where, "GROUP BY a constant makes one group");
        const std::string key = cursor_.key(span);
        if (std::ranges::count(key_texts_, key) > 0) return cursor_.error(where, "GROUP BY names this term twice");
        add_key(span);
        const std::vector<syntax::Name>& own = term->bare().path;
        if (written->path.size() == 1 && (own.empty() || !same_word(own.back().text, written->path[0].text))) {
            view_.keys.back().alias = written->path[0].text;
            view_.keys.back().alias_position = static_cast<std::int64_t>(where.position);
        }
        return {};
    }

    // An item's own text goes before another item's alias, so that SELECT lower(a) AS b, b AS c can be grouped by both.
    const syntax::Expr* by_alias(const syntax::Expr* term) const {
        const std::string key = cursor_.key(term->span);
        if (std::ranges::any_of(items_, [&](const Item& item) { return cursor_.key(item.span) == key; })) return term;
        const std::string& name = term->path[0].text;
        for (const Item& item : items_) {
            if (!item.alias.empty() && !item.has_aggregate && same_word(item.alias, name)) return item.value;
            if (item.alias.empty() && is_joined_name(item.span) && same_word(plain_name(item.span), name))
                return item.value;
        }
        return term;
    }

    Result<const Item*> ordinal(const Token& where) {
        std::size_t number = 0;
        for (const char c : where.text.substr(0, 6))
            number = c >= '0' && c <= '9' ? number * 10 + static_cast<std::size_t>(c - '0') : items_.size() + 1;
        if (number == 0 || number > items_.size()) {
            return cursor_.error(
                where, concat("GROUP BY ", where.text.substr(0, 20), ": there are ", items_.size(), " items"));
        }
        const Item& item = items_[number - 1];
        if (item.has_aggregate)
            return cursor_.error(where,
                                 concat("GROUP BY ", where.text, " is an aggregate: rows cannot be grouped by it"));
        return &item;
    }

    void add_key(TokenSpan span) {
        ViewKey key{cursor_.text(span), ViewKey::Kind::expression, cursor_.text(span), cursor_.places(span)};
        if (const Token& token = cursor_.token(span.first); span.last == span.first + 1 && token.is_name()) {
            key.name = token_value(token);
            if (has_window() && same_word(key.name, "window_start")) key.kind = ViewKey::Kind::window_start;
            if (has_window() && same_word(key.name, "window_end")) key.kind = ViewKey::Kind::window_end;
        }
        view_.keys.push_back(std::move(key));
        key_texts_.push_back(cursor_.key(span));
        if (is_joined_name(span)) joined_keys_.emplace_back(key_texts_.back(), cursor_.key({span.last - 1, span.last}));
    }

    Status refuse_clause() const {
        if (cursor_.sees({"HAVING"})) return cursor_.error("HAVING must come after GROUP BY");
        if (cursor_.sees({"LIMIT"}))
            return cursor_.unsupported("a view with this clause cannot have LIMIT: create it without, and read that");
        if (cursor_.sees({"LATE", "TO"}))
            return cursor_.unsupported("LATE TO is not built yet: late rows are in " + view_.name + "_late");
        if (cursor_.sees({"ZONE"})) return cursor_.error("ZONE must come right after the window, before OFFSET");
        if (cursor_.sees({"FROM"}))
            return cursor_.unsupported("a view starts with the first event, or with FROM NOW at its creation");
        if (cursor_.sees_any({"UNION", "WINDOW"}))
            return cursor_.unsupported(concat(cursor_.peek().text, " in a view is not built yet"));
        return {};
    }

    // With LIMIT, the next clause is refused, and the statement is read as a row view.
    Status skip_order() {
        TRY(cursor_.expect({"ORDER", "BY"}));
        do {
            TRY(cursor_.tree("an expression after ORDER BY"));
            if (!cursor_.accept({"ASC"})) cursor_.accept({"DESC"});
            if (!cursor_.accept({"NULLS", "FIRST"})) cursor_.accept({"NULLS", "LAST"});
        } while (cursor_.accept_op(","));
        append_all(view_.window.warning, view_.window.warning.empty() ? "" : ". ", ignored_order_warning);
        return {};
    }

    Status trailing() {
        while (!cursor_.at_end()) {
            const Token& where = cursor_.peek();
            if (TRY(cursor_.accept_once({"LATENESS"}))) {
                TRY(check_window(where, "LATENESS"));
                view_.lateness_ms = TRY(cursor_.duration("LATENESS"));
            } else if (TRY(cursor_.accept_once({"KEEP", "HISTORY"}))) {
                view_.keeps_history = true;
            } else if (TRY(cursor_.accept_once({"REBUILD"}))) {
                view_.rebuilds = true;
            } else if (TRY(cursor_.accept_once({"ALLOW", "PARTIAL"}))) {
                view_.allows_partial = true;
            } else if (TRY(cursor_.accept_once({"WITH", "CURRENT", "TABLES"}))) {
                view_.takes_current_tables = true;
            } else if (TRY(cursor_.accept_once({"REVISION"}))) {
                TRY(parse_view_history(cursor_, view_));
            } else if (TRY(cursor_.accept_once({"KEEP"}))) {
                TRY(check_window(where, "KEEP"));
                view_.keep_ms = TRY(cursor_.duration("KEEP"));
                if (view_.keep_ms == 0) return cursor_.error(cursor_.previous(), "KEEP needs a duration above zero");
            } else if (TRY(cursor_.accept_once({"HAVING"}))) {
                having_ = TRY(cursor_.tree("the condition after HAVING"));
                view_.having_sql = cursor_.text(having_->span);
            } else if (TRY(cursor_.accept_once({"EMIT"}))) {
                emit_ = &where;
                TRY(emit());
            } else if (cursor_.sees({"ORDER", "BY"})) {
                TRY(skip_order());
            } else if (cursor_.sees({"OFFSET"})) {
                TRY(parse_offset(cursor_, view_.window));
            } else if (TRY(cursor_.accept_once({"FROM", "NOW"})) || TRY(cursor_.accept_once({"FROM", "RETAINED"}))) {
                view_.from_now = cursor_.has_had("FROM NOW");
                view_.from_retained = cursor_.has_had("FROM RETAINED");
                if (view_.from_now && view_.from_retained)
                    return cursor_.error(where, "FROM NOW and FROM RETAINED cannot be combined");
            } else if (TRY(cursor_.accept_once({"SEMANTICS"}))) {
                semantics_ = &where;
                view_.semantics = TRY(cursor_.semantics(semantics_of_unstated_view));
                if (view_.semantics >= since::printed_expressions) view_.printed = TRY(parse_printed(cursor_));
            } else {
                TRY(refuse_clause());
                return cursor_.unexpected(
                    {"LATENESS", "KEEP", "EMIT", "FROM NOW", "OFFSET", "HAVING", "or the end of the statement"});
            }
            if (view_.keeps_history && (view_.from_now || view_.from_retained))
                return cursor_.error(where, "KEEP HISTORY cannot be combined with FROM NOW or FROM RETAINED");
        }
        return {};
    }

    Status check_sessions() const {
        if (view_.window.kind != WindowKind::session) return {};
        const std::vector<std::string>& partition = view_.window.partition_by;
        const auto is_term = [this](const std::string& name) {
            return std::ranges::count(key_texts_, Cursor::key_of_name(name)) > 0;
        };
        if (!partition.empty() &&
            (!std::ranges::all_of(partition, is_term) ||
             std::ranges::count(view_.keys, ViewKey::Kind::expression, &ViewKey::kind) != std::ssize(partition)))
            return error_at(view_.stream_position,
                            "each group has its own sessions, so PARTITION BY must name the same columns as GROUP BY, "
                            "apart from the window");
        if (view_.emit_every_ms > 0)
            return cursor_.error(*emit_, "sessions cannot have EVERY: use EMIT CHANGES or EMIT FINAL");
        if (view_.emit != EmitMode::final_only || view_.lateness_ms) return {};
        return cursor_.error(*emit_,
                             "EMIT FINAL writes a session when no event can join it any more: say how long to wait "
                             "with LATENESS, such as LATENESS 0");
    }

    Status emit() {
        const Token& where = cursor_.peek();
        if (cursor_.accept({"FINAL"})) {
            TRY(check_window(where, "EMIT FINAL"));
            view_.emit = EmitMode::final_only;
            if (cursor_.sees({"EVERY"}))
                return cursor_.error(
                    "EVERY belongs to EMIT CHANGES: EMIT FINAL writes a row when its window has ended");
            return {};
        }
        if (!cursor_.accept({"CHANGES"})) return cursor_.unexpected({"CHANGES", "FINAL"});
        if (cursor_.accept({"EVERY"})) {
            view_.emit_every_ms = TRY(cursor_.duration("EVERY"));
            if (view_.emit_every_ms == 0) return cursor_.error(cursor_.previous(), "EVERY needs a duration above zero");
        }
        if (cursor_.sees({"THEN"})) return cursor_.unsupported("EMIT CHANGES THEN FINAL is not built yet");
        return {};
    }

    // Each item is an aggregate, one of the keys, or computed from those.
    Status resolve_items() {
        for (Item& item : items_) {
            const Token& where = cursor_.token(item.span.first);
            ViewItem out;
            if (item.aggregate) out = aggregate_item(cursor_, *item.aggregate);
            out.position = static_cast<std::int64_t>(where.position);
            out.has_alias = !item.alias.empty();
            out.name = out.has_alias ? item.alias : plain_name(item.span);
            out.revision = history_of(view_, out.name).revision;
            const std::string key = key_of_item(item.span);
            // The window's other bound: the one in GROUP BY determines it.
            if (std::ranges::count(key_texts_, key) == 0 && is_window_bound(where, item.span)) add_key(item.span);
            if (const auto found = std::ranges::find(key_texts_, key); !item.aggregate && found != key_texts_.end()) {
                out.key = static_cast<int>(found - key_texts_.begin());
                view_.keys[static_cast<std::size_t>(out.key)].name = out.name;
            } else if (!item.aggregate) {
                out.computed_sql = cursor_.text(item.span);
            }
            if (out.name.size() > limits::name_bytes_max)
                return cursor_.error(where, "this column needs a name: add AS name");
            if (find_named(view_.items, out.name, &ViewItem::name))
                return cursor_.error(
                    where, "two columns of the view are called " + out.name + "; give one another name with AS");
            view_.items.push_back(std::move(out));
        }
        return {};
    }

    // Computed columns first: HAVING may name them.
    Status resolve_expressions() {
        HavingNames names{key_texts_, {}, {}};
        for (std::size_t i = 0; i < items_.size(); ++i) {
            if (const auto& call = items_[i].aggregate)
                names.aggregates.push_back(call->key(cursor_, view_.items[i].revision));
        }
        if (has_window()) {
            names.add_bound = [this](TokenSpan span) {
                add_key(span);
                return static_cast<int>(view_.keys.size()) - 1;
            };
        }
        for (std::size_t i = 0; i < items_.size(); ++i) {
            if (view_.items[i].computed_sql.empty()) continue;
            names.revision = view_.items[i].revision;
            view_.items[i].computed = TRY(resolve_row(cursor_, *items_[i].value, RowClause::column, names, view_));
            TRY(write_aliases_out(i, std::exchange(names.aliases, {})));
        }
        names.revision = 0;
        if (having_ != nullptr) view_.having = TRY(resolve_row(cursor_, *having_, RowClause::having, names, view_));
        return {};
    }

    // The definition has the expressions in the place of earlier items' aliases, so ALTER can rename or drop those.
    Status write_aliases_out(std::size_t item, const std::vector<std::pair<std::size_t, std::size_t>>& aliases) {
        std::string text;
        std::size_t from = items_[item].span.first;
        for (const auto& [token, earlier] : aliases) {
            const std::string& computed = view_.items[earlier].computed_sql;
            append_all(text, cursor_.text({from, token}), from == token ? "(" : " (",
                       computed.empty() ? cursor_.text(items_[earlier].span) : computed, ") ");
            from = token + 1;
            if (text.size() > limits::sql_bytes_max)
                return cursor_.error(token, "with its columns written out, this expression is too long");
        }
        if (aliases.empty()) return {};
        text += cursor_.text({from, items_[item].span.last});
        view_.items[item].computed_sql = text.substr(0, text.find_last_not_of(' ') + 1);
        return {};
    }

    bool is_window_bound(const Token& token, TokenSpan span) const {
        if (!has_window() || span.last != span.first + 1 || !token.is_name()) return false;
        const std::string name = token_value(token);
        return same_word(name, "window_start") || same_word(name, "window_end");
    }

    bool is_joined_name(TokenSpan span) const {
        return (!view_.alias.empty() || !view_.joins.empty()) && is_qualified_name(cursor_, span);
    }

    // SELECT kind ... GROUP BY p.kind
    std::string key_of_item(TokenSpan span) const {
        std::string key = cursor_.key(span);
        if (span.last != span.first + 1 || std::ranges::count(key_texts_, key) > 0) return key;
        const auto ends_in_it = [&key](const auto& term) { return term.second == key; };
        if (std::ranges::count_if(joined_keys_, ends_in_it) != 1) return key;
        return std::ranges::find_if(joined_keys_, ends_in_it)->first;
    }

    std::string plain_name(TokenSpan span) const {
        if (is_joined_name(span)) return token_value(cursor_.token(span.last - 1));
        const Token& token = cursor_.token(span.first);
        return span.last == span.first + 1 && token.is_name() ? token_value(token) : cursor_.text(span);
    }

    Cursor& cursor_;
    bool may_imply_alias_;
    bool has_implied_alias_ = false;  // the stream's name has become its alias
    CreateView view_;
    std::vector<Item> items_;
    std::vector<std::string> key_texts_;                            // Cursor::key of each of view_.keys
    std::vector<std::pair<std::string, std::string>> joined_keys_;  // of those like p.kind: that, and the key of kind
    const syntax::Expr* having_ = nullptr;
    bool implies_window_ = false;
    bool is_ungrouped_ = false;         // the query has no window, no aggregate and no GROUP BY
    const Token* semantics_ = nullptr;  // the word, where it is said
    const Token* emit_ = nullptr;       // the same
};

}  // namespace

void read_printed_columns(CreateView& view) {
    for (const Printed& one : view.printed) {
        if (one.written.starts_with(printed_column))
            view.items.emplace_back().name = one.written.substr(printed_column.size());
        if (!one.written.starts_with(printed_key)) continue;
        const std::size_t shown = number_from<std::size_t>(one.type).value_or(SIZE_MAX);
        if (shown < view.items.size()) view.items[shown].key = static_cast<int>(view.keys.size());
        view.keys.emplace_back().name = one.written.substr(printed_key.size());
    }
}

std::size_t view_query_end(const Cursor& cursor, std::size_t first) {
    return bounds_of(cursor, first).end;
}

Result<CreateView> parse_create_view(Cursor& cursor, bool or_replace) {
    if (std::optional<CreateView> refreshed = TRY(parse_refreshed_view(cursor, or_replace)))
        return std::move(*refreshed);
    if (std::optional<CreateView> foreign = TRY(parse_foreign_view(cursor, or_replace))) return std::move(*foreign);
    const std::size_t first = cursor.at();
    ViewParser parser(cursor, true);
    Result<CreateView> view = parser.parse(or_replace);
    if (!view || !parser.has_implied_alias()) return view;
    const auto names_member = [&view](const syntax::Expr& expr) {
        return expr.path.size() > 2 || (expr.path.size() == 2 && !same_word(expr.path[0].text, view.value().stream));
    };
    if (std::ranges::none_of(cursor.parsed_expressions()->exprs, names_member)) return view;
    // Only a row view reads doc.x in a JSON column, so a query that is one without the alias must stay one.
    Cursor again(std::vector<Token>(cursor.tokens().begin(), cursor.tokens().end()));
    again.back_to(first);
    Result<CreateView> without_alias = ViewParser(again, false).parse(or_replace);
    if (!without_alias || !without_alias.value().is_row_view) return view;
    cursor.back_to(again.at());
    return without_alias;
}

}  // namespace weir::sql
