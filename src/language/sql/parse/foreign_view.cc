// The clauses of CREATE MATERIALIZED VIEW that come from PostgreSQL and TimescaleDB: a list of columns, WITH (options),
// WITH DATA and unnest(). The statement is parsed again without them, with an alias for each listed column, and with
// json_each(). So no stored definition has them.
#include "base/ascii.h"
#include "binder/edits.h"
#include "binder/unnest.h"
#include "sql/parse/parsers.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace weir::sql {
namespace {

// TimescaleDB's options, each with the value that describes every view here.
constexpr auto implied_view_options = std::to_array<std::pair<std::string_view, bool>>(
    {{"continuous", true}, {"finalized", true}, {"materialized_only", false}});

Status skip_view_option(Cursor& cursor) {
    const Token& where = cursor.peek();
    const auto* const option = std::ranges::find_if(
        implied_view_options, [&cursor](const auto& one) { return cursor.peek(2).is_word(one.first); });
    if (where.is_one_of({"timescaledb", "tsdb"}) && cursor.peek(1).is(".") && option != implied_view_options.end()) {
        cursor.back_to(cursor.at() + 3);
        const std::string value = cursor.accept_op("=") ? lower_ascii(token_value(cursor.next())) : "true";
        if (option->second ? value == "true" || value == "on" : value == "false" || value == "off") return {};
    }
    return cursor.unsupported(where,
                              "a materialized view does not have this option: leave it out. Every view is updated as "
                              "events arrive");
}

Edit without_tokens(const Cursor& cursor, TokenSpan span) {
    return {Edit::Order::opens, cursor.token(span.first).position, cursor.token(span.last - 1).end(), " "};
}

// Returns the token of WITH in WITH DATA, or 0. Leaves the cursor at the end of the statement.
Result<std::size_t> find_with_data(Cursor& cursor, std::size_t query_end) {
    std::size_t found = 0;
    for (; !cursor.at_end(); cursor.next()) {
        if (cursor.sees({"WITH", "NO", "DATA"}))
            return cursor.unsupported(
                "a view cannot be created empty and filled later: leave out WITH NO DATA. A new view reads the stored "
                "events in the background");
        // Inside the query, these words may be names.
        if (!cursor.sees({"WITH", "DATA"}) || cursor.at() + 2 < query_end) continue;
        // The edited statement must not have the clause again, or the parser would recurse on its input.
        if (found != 0 || cursor.previous().is_word("WITH") || cursor.token(cursor.at() - 2).is_word("WITH"))
            return cursor.error("WITH DATA can stand only once, at the end of the query");
        found = cursor.at();
    }
    return found;
}

// Gives the first items of a query the listed names.
class ColumnNamer {
  public:
    ColumnNamer(const syntax::Tree& tree, const syntax::Query& query, const std::vector<NameAt>& names)
        : tree_(tree), query_(query), select_(*query.selects.front()), names_(names) {}

    Status add_edits(std::vector<Edit>& edits) const {
        if (select_.items.empty() || std::ranges::count(select_.items, nullptr, &syntax::Item::value) > 0)
            return error_at(names_[0].position, "with a list of columns, the SELECT must list its values instead of *",
                            Errc::unsupported);
        if (names_.size() > select_.items.size())
            return error_at(
                names_[select_.items.size()].position,
                concat("this list has more names than the SELECT has columns: it has ", select_.items.size()));
        for (std::size_t c = 0; c < names_.size(); ++c) {
            const syntax::Item& item = select_.items[c];
            const std::size_t last = item.span.last + (!item.alias                                  ? 0
                                                       : tree_.tokens[item.span.last].is_word("AS") ? 2
                                                                                                    : 1);
            edits.push_back({Edit::Order::names, tree_.end(item.span), tree_.tokens[last - 1].end(),
                             " AS " + quoted_if_needed(names_[c].name)});
        }
        std::vector<const syntax::Expr*> terms = select_.group_by;
        terms.insert(terms.end(), select_.distinct_on.begin(), select_.distinct_on.end());
        for (const syntax::Sort& sort : query_.order_by)
            terms.push_back(sort.value);
        for (std::size_t t = 0; t < terms.size(); ++t) {
            const syntax::Expr& term = *terms[t];
            if (term.kind == syntax::Kind::row) terms.insert(terms.end(), term.args.begin(), term.args.end());
            if (term.path.size() == 1) TRY(keep_meaning(term, t < select_.group_by.size(), edits));
        }
        return {};
    }

  private:
    // A bare name in GROUP BY or ORDER BY may be an alias that goes, or one that comes. An item's number is neither.
    Status keep_meaning(const syntax::Expr& term, bool prefers_column, std::vector<Edit>& edits) const {
        const std::string& name = term.path[0].text;
        const auto is_column = [&name](const syntax::Item& item) {
            return !item.value->path.empty() && same_word(item.value->path.back().text, name);
        };
        const auto column = std::ranges::find_if(select_.items, is_column);
        const syntax::Item* meant = select_.aliased(term);
        if (column != select_.items.end() && (meant == nullptr || prefers_column)) meant = &*column;
        if (meant != nullptr)
            edits.push_back(replacing(tree_, term.span, concat(meant - select_.items.data() + 1)));
        else if (find_named(names_, name, &NameAt::name) != nullptr)
            return tree_.error(term.token, concat(name,
                                                  " is also in the view's list of columns: write it with the "
                                                  "name of its source, or write the number of the column"));
        return {};
    }

    const syntax::Tree& tree_;
    const syntax::Query& query_;
    const syntax::Select& select_;
    const std::vector<NameAt>& names_;
};

// Errors that come after parsing must point into the statement that was sent.
void place_view(CreateView& view, const Places& edited) {
    const auto move = [&edited](Places& places) { places = through(places, edited); };
    const auto move_pieces = [&move](std::vector<RowPiece>& pieces) {
        for (RowPiece& piece : pieces)
            move(piece.places);
    };
    view.stream_position = origin_of(edited, view.stream_position);
    move(view.query.places);
    move(view.where_places);
    move_pieces(view.having);
    for (ViewKey& key : view.keys)
        move(key.places);
    for (Join& join : view.joins) {
        join.position = origin_of(edited, join.position);
        move(join.on.places);
    }
    for (auto* items : {&view.items, &view.inner_aggregates}) {
        for (ViewItem& item : *items) {
            item.position = origin_of(edited, item.position);
            for (Places* places : {&item.places, &item.second_places, &item.filter_places})
                move(*places);
            move_pieces(item.computed);
        }
    }
}

// The cursor stands at the end of the statement.
Result<CreateView> parse_edited_view(const Cursor& cursor, std::vector<Edit> edits) {
    const Token& first = cursor.token(0);
    const std::string_view text(first.text.data() - first.position, cursor.previous().end());
    const Placed edited = apply_edits(text, first.position, text.size(), edits);
    CreateView view = std::get<CreateView>(TRY(with_known_origin(parse(edited.sql), edited.places)));
    place_view(view, edited.places);
    return view;
}

// A query with a syntax error needs no edits, because the parser of views reports that.
Result<std::vector<Edit>> unnest_edits(const Cursor& cursor, TokenSpan query) {
    constexpr std::ptrdiff_t calls_max = 8;  // each one has the statement parsed again, in a deeper call
    const std::vector<Token> tokens = cursor.tokens_before(query.last);
    syntax::Tree tree(tokens);
    if (!parse_query(tree, syntax::Grammar::weir, query.first)) return std::vector<Edit>();
    if (count_unnests(tree) > calls_max)
        return tree.error(query.first, concat("a view can call unnest() at most ", calls_max, " times"));
    return respell_unnest(tree, nullptr);
}

}  // namespace

Result<std::optional<CreateView>> parse_foreign_view(Cursor& cursor, bool or_replace) {
    const std::size_t start = cursor.at();
    TRY(parse_new_name(cursor, "VIEW", or_replace));
    const std::size_t after_name = cursor.at();
    std::vector<NameAt> names;
    if (cursor.peek().is("(")) names = TRY(cursor.names("VIEW", "a column of the view", "the columns of the view"));
    if (cursor.peek(1).is("(") && cursor.accept({"WITH"})) {
        cursor.next();
        do {
            TRY(skip_view_option(cursor));
        } while (cursor.accept_op(","));
        TRY(cursor.expect_op(")", "the options of the view"));
    }
    std::vector<Edit> edits;
    if (cursor.at() > after_name) edits.push_back(without_tokens(cursor, {after_name, cursor.at()}));
    CreateView head;
    TRY(parse_clauses_of_name(cursor, head.is_protected, head.customers));
    TRY(parse_origin(cursor, head.origin));
    TRY(cursor.expect({"AS"}));
    TokenSpan query{cursor.at(), view_query_end(cursor, cursor.at())};
    if (const std::size_t with = TRY(find_with_data(cursor, query.last)); with != 0) {
        edits.push_back(without_tokens(cursor, {with, with + 2}));
        query.last = std::min(query.last, with);
    }
    if (edits.empty()) edits = TRY(unnest_edits(cursor, query));
    if (edits.empty()) {
        cursor.back_to(start);
        return std::optional<CreateView>();
    }
    CreateView unnamed = TRY(parse_edited_view(cursor, edits));
    if (names.empty()) return std::optional(std::move(unnamed));
    if (!unnamed.query.places.empty() && cursor.token(query.first).is("(") &&
        unnamed.query.places[0].second > cursor.token(query.first).position)  // the parser has left the parentheses out
        query = {query.first + 1, query.last - 1};
    const std::vector<Token> tokens = cursor.tokens_before(query.last);
    syntax::Tree tree(tokens);
    const auto root = parse_query(tree, syntax::Grammar::weir, query.first);
    if (!root)
        return error_at(names[0].position, "this view cannot have a list of columns: name each one with AS",
                        Errc::unsupported);
    TRY(ColumnNamer(tree, *root.value(), names).add_edits(edits));
    return std::optional(TRY(parse_edited_view(cursor, std::move(edits))));
}

}  // namespace weir::sql
