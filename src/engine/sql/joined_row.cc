#include "sql/joined_row.h"

#include "base/ascii.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/translate.h"
#include "sql/rewrite.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::sql {
namespace {

using record::ColumnType;

constexpr std::array<std::string_view, 13> comparing_words = {
    "and", "or", "not", "is", "in", "between", "like", "glob", "ilike", "regexp", "isnull", "notnull", "match"};
constexpr std::array<std::string_view, 13> structure_words = {
    "case", "when", "then", "else", "end", "null", "true", "false", "as", "from", "distinct", "collate", "escape"};
constexpr std::array<std::string_view, 8> json_makers = {"json",       "json_object", "json_array",   "json_set",
                                                         "json_patch", "json_insert", "json_replace", "json_remove"};

// For text that has been through the parser. Any other has no tokens.
Cursor cursor_over(std::string_view text) {
    auto tokens = tokenize(text);
    return Cursor(tokens ? std::move(tokens).value() : std::vector<Token>(1));
}

std::size_t token_count(const Cursor& cursor) {
    std::size_t count = 0;
    while (cursor.token(count).kind != TokenKind::end)
        ++count;
    return count;
}

// Each `name` and `alias.name` that may be a column.
std::vector<TokenSpan> column_references(const Cursor& cursor) {
    std::vector<TokenSpan> found;
    for (std::size_t i = 0; cursor.token(i).kind != TokenKind::end;) {
        const Token& token = cursor.token(i);
        const std::size_t behind = token.is_word("as") ? type_end(cursor, i + 1) : behind_syntax(cursor, i);
        if (behind > i) {
            i = std::min(behind, token_count(cursor));
        } else if (token.is_name() && cursor.token(i + 1).is(".") && cursor.token(i + 2).is_name()) {
            found.push_back({i, i + 3});
            i += 3;
        } else {
            const bool is_syntax = token.is_one_of(comparing_words) || token.is_one_of(structure_words) ||
                                   (i > 0 && cursor.token(i - 1).is_word("collate"));
            if (token.is_name() && !is_syntax && !cursor.token(i + 1).is("(")) found.push_back({i, i + 1});
            ++i;
        }
    }
    return found;
}

// The tokens of `span` that stand in no parentheses and no CASE; of those, the opening token counts.
std::vector<std::size_t> outer_tokens(const Cursor& cursor, TokenSpan span) {
    std::vector<std::size_t> outer;
    int depth = 0;
    for (std::size_t i = span.first; i < span.last; ++i) {
        const Token& token = cursor.token(i);
        if (depth == 0) outer.push_back(i);
        if (token.is("(") || token.is_word("case")) ++depth;
        if (token.is(")") || token.is_word("end")) --depth;
    }
    return outer;
}

Placed part_of(const Cursor& cursor, TokenSpan span, const Placed& whole) {
    return {cursor.text(span), through(cursor.places(span), whole.places)};
}

std::optional<ColumnType> type_called(const Token& word) {
    const std::string name = lower_ascii(word.text);
    const auto has = [&name](std::string_view part) { return name.find(part) != std::string::npos; };
    if (name == "json" || name == "jsonb") return ColumnType::json;
    if (has("int") && name != "interval") return ColumnType::integer;
    if (has("char") || name == "text" || name == "string") return ColumnType::text;
    if (has("float") || name == "real" || name == "double") return ColumnType::real;
    if (name == "blob") return ColumnType::blob;
    return std::nullopt;
}

record::Column joined_column(const std::string& alias, std::string_view name, ColumnType type, bool is_untyped) {
    record::Column column;
    column.name = alias + "." + std::string(name);
    column.type = type;
    column.is_untyped = is_untyped;
    return column;
}

}  // namespace

Result<JoinedRow> JoinedRow::make(const std::string& stream, const record::Schema& schema, const std::string& alias,
                                  const std::vector<Join>& joins, const FindStream& find) {
    JoinedRow row;
    row.schema_ = schema;
    row.sources_.push_back({alias.empty() ? stream : alias, nullptr, 0, schema.columns.size()});
    std::vector<record::Column>& columns = row.schema_.columns;
    for (const Join& join : joins) {
        Source source{join.alias, nullptr, columns.size(), 3};
        if (join.kind == Join::Kind::each) {
            columns.push_back(joined_column(join.alias, "key", ColumnType::json, true));
            columns.push_back(joined_column(join.alias, "value", ColumnType::json, true));
            columns.push_back(joined_column(join.alias, "type", ColumnType::text, false));
        } else {
            source.stream = find(join.name);
            if (source.stream == nullptr)
                return Error{Errc::not_found, "there is no table or stream named " + join.name, 0, join.position};
            source.count = source.stream->schema.columns.size() - (source.stream->is_table() ? 1 : 0);
            for (std::size_t c = 0; c < source.count; ++c) {
                const record::Column& column = source.stream->schema.columns[c];
                columns.push_back(joined_column(join.alias, column.name, column.type, column.is_untyped));
                columns.back().subtype = column.subtype;
            }
            columns.push_back(joined_column(join.alias, "(has a partner)", ColumnType::integer, false));
        }
        for (std::size_t c = source.first; c < columns.size(); ++c) {
            if (schema.column(columns[c].name) < 0) continue;
            return Error{Errc::invalid_argument,
                         stream + " has a column called " + columns[c].name + ": choose another alias", 0,
                         join.position};
        }
        row.sources_.push_back(std::move(source));
    }
    return row;
}

std::size_t JoinedRow::source_of(std::size_t column) const {
    std::size_t source = sources_.size() - 1;
    while (sources_[source].first > column)
        --source;
    return source;
}

std::string_view JoinedRow::own_name(std::size_t column) const {
    const std::size_t source = source_of(column);
    return std::string_view(schema_.columns[column].name).substr(source == 0 ? 0 : sources_[source].alias.size() + 1);
}

int JoinedRow::find_in(const Source& source, std::string_view name) const {
    for (std::size_t c = source.first; c < source.first + source.count; ++c)
        if (same_word(own_name(c), name)) return static_cast<int>(c);
    return -1;
}

Result<Placed> JoinedRow::bind(const Placed& expression, std::size_t visible) const {
    const Cursor cursor = cursor_over(expression.sql);
    std::vector<Edit> edits;
    for (const TokenSpan span : column_references(cursor)) {
        const Token& first = cursor.token(span.first);
        const Token& last = cursor.token(span.last - 1);
        const std::string name = token_value(last);
        const auto refuse = [&](const std::string& why) {
            return Error{Errc::invalid_argument, why, 0,
                         origin_of(expression.places, static_cast<std::int64_t>(first.position))};
        };
        const bool is_qualified = &first != &last;
        int found = -1;
        for (std::size_t s = 0; s < std::min(visible, sources_.size()); ++s) {
            if (is_qualified && !same_word(sources_[s].alias, token_value(first))) continue;
            const int column = find_in(sources_[s], name);
            if (column >= 0 && found >= 0) {
                return refuse("column " + name + " is ambiguous: write " +
                              sources_[source_of(static_cast<std::size_t>(found))].alias + "." + name + " or " +
                              sources_[s].alias + "." + name);
            }
            found = std::max(found, column);
        }
        if (found < 0 && is_qualified) {
            Error error = refuse("no such column: " + cursor.text(span));
            explain_hidden_column(error);
            return error;
        }
        if (found < 0) continue;  // SQLite says what it is
        edits.push_back({Edit::Order::opens, first.position, last.end(),
                         quoted_name(schema_.columns[static_cast<std::size_t>(found)].name)});
    }
    Places places;
    std::string bound = apply_edits(expression.sql, 0, expression.sql.size(), edits, &places);
    return Placed{std::move(bound), through(places, expression.places)};
}

Result<CreateView> JoinedRow::bind(CreateView view) const {
    if (view.alias.empty() && view.joins.empty()) return view;
    const auto bind_text = [this](std::string& text, Places& places) -> Status {
        if (text.empty()) return {};
        Placed bound = TRY(bind(Placed{text, places}));
        text = std::move(bound.sql);
        places = std::move(bound.places);
        return {};
    };
    TRY(bind_text(view.where_sql, view.where_places));
    for (ViewKey& key : view.keys)
        if (key.kind == ViewKey::Kind::expression) TRY(bind_text(key.sql, key.places));
    for (auto* items : {&view.items, &view.inner_aggregates}) {
        for (ViewItem& item : *items) {
            TRY(bind_text(item.argument_sql, item.places));
            TRY(bind_text(item.second_sql, item.second_places));
            TRY(bind_text(item.filter_sql, item.filter_places));
        }
    }
    return view;
}

int JoinedRow::column_of(std::string_view bound) const {
    const Cursor cursor = cursor_over(bound);
    const bool is_name = cursor.peek().kind == TokenKind::quoted && cursor.peek(1).kind == TokenKind::end;
    return is_name ? schema_.column(token_value(cursor.peek())) : -1;
}

std::vector<std::size_t> JoinedRow::columns_in(std::string_view bound) const {
    std::vector<std::size_t> columns;
    // Any name counts: whatever SQLite takes for a column must have its values.
    for (Token token = next_token(bound, 0); token.kind != TokenKind::end; token = next_token(bound, token.end())) {
        const int column = token.is_name() ? schema_.column(token_value(token)) : -1;
        if (column >= 0) columns.push_back(static_cast<std::size_t>(column));
    }
    return columns;
}

std::uint32_t JoinedRow::sources_of(std::string_view bound) const {
    std::uint32_t sources = 0;
    const Cursor cursor = cursor_over(bound);
    for (const TokenSpan span : column_references(cursor)) {
        const int column = schema_.column(token_value(cursor.token(span.first)));
        if (column >= 0) sources |= 1u << source_of(static_cast<std::size_t>(column));
    }
    return sources;
}

std::vector<Placed> conjuncts(const Placed& condition) {
    const Cursor cursor = cursor_over(condition.sql);
    std::vector<Placed> found;
    std::vector<TokenSpan> waiting{{0, token_count(cursor)}};  // the next one last
    while (!waiting.empty()) {
        const TokenSpan span = waiting.back();
        waiting.pop_back();
        const std::vector<std::size_t> outer = outer_tokens(cursor, span);
        if (outer.size() == 1 && cursor.token(span.first).is("(") && span.last > span.first + 2) {
            waiting.push_back({span.first + 1, span.last - 1});
            continue;
        }
        std::vector<TokenSpan> parts{span};
        bool in_between = false, has_or = false;
        for (const std::size_t i : outer) {
            has_or = has_or || cursor.token(i).is_word("or");
            in_between = in_between || cursor.token(i).is_word("between");
            if (!cursor.token(i).is_word("and") || std::exchange(in_between, false)) continue;
            parts.back().last = i;
            parts.push_back({i + 1, span.last});
        }
        if (has_or || parts.size() == 1)
            found.push_back(part_of(cursor, span, condition));
        else
            waiting.insert(waiting.end(), parts.rbegin(), parts.rend());
    }
    return found;
}

std::optional<Comparison> comparison(const Placed& condition) {
    const Cursor cursor = cursor_over(condition.sql);
    const std::size_t count = token_count(cursor);
    std::size_t at = 0;
    for (const std::size_t i : outer_tokens(cursor, {0, count})) {
        const Token& token = cursor.token(i);
        if (token.is_one_of(comparing_words) || token.is("!=") || token.is("<>")) return std::nullopt;
        if (!token.is("=") && !token.is("==") && !token.is("<") && !token.is("<=") && !token.is(">") && !token.is(">="))
            continue;
        if (at != 0) return std::nullopt;
        at = i;
    }
    if (at == 0 || at + 1 == count) return std::nullopt;
    return Comparison{part_of(cursor, {0, at}, condition), part_of(cursor, {at + 1, count}, condition),
                      cursor.token(at).is("==") ? "=" : std::string(cursor.token(at).text)};
}

std::optional<ColumnType> computed_type(const std::string& bound, const record::Schema& schema) {
    const std::string told = expression_type(bound, stream_shape("", schema));
    for (const ColumnType type : {ColumnType::timestamp, ColumnType::boolean})
        if (told == record::type_name(type)) return type;
    const Cursor cursor = cursor_over(bound);
    const std::vector<std::size_t> outer = outer_tokens(cursor, {0, token_count(cursor)});
    if (outer.size() == 2 && cursor.token(1).is("(")) {
        if (cursor.token(0).is_one_of(json_makers)) return ColumnType::json;
        if (!cursor.token(0).is_word("cast") && !cursor.token(0).is_word("try_cast")) return std::nullopt;
        for (const std::size_t i : outer_tokens(cursor, {2, token_count(cursor) - 1}))
            if (cursor.token(i).is_word("as")) return type_called(cursor.token(i + 1));
        return std::nullopt;
    }
    // x -> 'a' -> 'b', and x::INTEGER where x is one operand.
    std::vector<std::size_t> operators;
    for (const std::size_t i : outer) {
        const Token& token = cursor.token(i);
        if ((token.kind == TokenKind::op && !token.is("(")) || token.is_one_of(comparing_words)) operators.push_back(i);
    }
    const auto are_all = [&](std::string_view op) {
        return !operators.empty() &&
               std::ranges::all_of(operators, [&](std::size_t i) { return cursor.token(i).is(op); });
    };
    if (are_all("->")) return ColumnType::json;
    return are_all("::") ? type_called(cursor.token(operators.back() + 1)) : std::nullopt;
}

}  // namespace weir::sql
