#include "sql/rewrite.h"

#include "base/ascii.h"
#include "record/time.h"
#include "sql/detail/comparisons.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/meanings.h"
#include "sql/detail/operands.h"
#include "sql/detail/scopes.h"
#include "sql/detail/translate.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <optional>

namespace weir::sql {
namespace {

// Columns that every stream has and no CREATE STREAM names. An event gets them when it is stored; `instead` is what an
// expression over the event alone can do.
struct HiddenColumn {
    std::string_view name, type, instead;
};
constexpr std::string_view ask_the_stream = "select it in a query on the stream";
constexpr std::array<HiddenColumn, 6> hidden_columns = {{
    {"_partition", "INTEGER", ask_the_stream},
    {"_offset", "INTEGER", ask_the_stream},
    {"_append_time", "TIMESTAMP", "in a stream without EVENT TIME, window_start and window_end are based on it"},
    {"_key", "TEXT", "name the column that PARTITIONS BY or DEDUP KEY names"},
    {"_headers", "JSON", ask_the_stream},
    {"_value", "TEXT", "give the stream a column for the whole event: ALTER STREAM ... ADD COLUMN event JSON FROM '$'"},
}};

// `bucket(ts, '1h') = x` says something of ts that a scan can prune by: x <= ts < x + 1h. The comparison stays as it is
// and gets the bounds that follow from it beside it, so that no row's answer changes, NULLs included.
class BucketBounds {
  public:
    BucketBounds(const Cursor& cursor, const Scopes& scopes, std::vector<Edit>& edits)
        : cursor_(cursor), scopes_(scopes), edits_(edits) {}

    void find() {
        for (std::size_t i = 1; token(i).kind != TokenKind::end; ++i) {
            if (!token(i).is_word("bucket") || !token(i + 1).is("(") || !begins_condition(token(i - 1))) continue;
            const TokenSpan time = scopes_.reference_at(i + 2);
            if (time.empty() || scopes_.type_of(time) != "TIMESTAMP") continue;
            const std::size_t close = scopes_.closing(i + 1);
            if (!token(time.last).is(",") || token(time.last + 1).kind != TokenKind::string || close != time.last + 2)
                continue;
            const auto size_ms = record::parse_duration_ms(token_value(token(time.last + 1)));
            if (size_ms) bound(i, text(time), *size_ms, close + 1);
        }
    }

  private:
    const Token& token(std::size_t i) const { return cursor_.token(i); }
    std::string text(TokenSpan span) const { return cursor_.text(span); }

    static bool begins_condition(const Token& before) {
        return before.is("(") || before.is_word("where") || before.is_word("and") || before.is_word("or") ||
               before.is_word("on");
    }
    bool ends_condition(const Token& behind) const {
        if (behind.kind == TokenKind::end || behind.is(")")) return true;
        for (const std::string_view word : {"and", "or", "group", "order", "limit", "having", "union", "window"}) {
            if (behind.is_word(word)) return true;
        }
        return false;
    }

    // The other side at `at`: a literal, now() or ago('..'). Empty: something else, of which nothing is known.
    TokenSpan other_side(std::size_t at) const {
        if (token(at).kind == TokenKind::string) return {at, at + 1};
        if ((token(at).is_word("now") || token(at).is_word("ago")) && token(at + 1).is("("))
            return {at, scopes_.closing(at + 1) + 1};
        return {at, at};
    }

    void bound(std::size_t first, const std::string& time, std::int64_t size_ms, std::size_t comparison) {
        const TokenSpan other = other_side(comparison + 1);
        if (other.empty() || !is_comparison(token(comparison)) || !ends_condition(token(other.last))) return;
        const std::string_view how = token(comparison).text;
        std::string value = text(other);
        if (token(other.first).kind == TokenKind::string) value = "weir_time(" + value + ")";
        std::string bounds;
        if (how == "=" || how == "==" || how == ">=" || how == ">") bounds += " AND " + time + " >= " + value;
        if (how == "=" || how == "==" || how == "<=" || how == "<")
            bounds += " AND " + time + " < " + value + " + " + std::to_string(size_ms);
        if (bounds.empty()) return;
        edits_.push_back({Edit::Order::opens, token(first).position, token(first).position, "("});
        const std::size_t end = token(other.last - 1).end();
        edits_.push_back({Edit::Order::closes, end, end, bounds + ")"});
    }

    const Cursor& cursor_;
    const Scopes& scopes_;
    std::vector<Edit>& edits_;
};

// Column references whose table's name needs quotes where it did not have them: sys.streams.name.
void quote_qualifiers(const Cursor& cursor, const Scopes& scopes, std::vector<Edit>& edits) {
    std::vector<std::string> dotted;
    for (const std::string& table : scopes.tables()) {
        if (table.find('.') != std::string::npos) dotted.push_back(lower_ascii(table));
    }
    if (dotted.empty()) return;
    for (std::size_t i = 0; cursor.token(i).kind != TokenKind::end; ++i) {
        if (i > 0 && cursor.token(i - 1).is(".")) continue;
        const TokenSpan reference = scopes.reference_at(i);
        // sys.streams.name, or the qualifier of sys.streams.*
        const bool star = reference.last == reference.first + 3 && cursor.token(reference.last).is(".") &&
                          cursor.token(reference.last + 1).is("*");
        if (reference.last != reference.first + 5 && !star) continue;
        const std::string name = token_value(cursor.token(i)) + "." + token_value(cursor.token(i + 2));
        if (std::ranges::find(dotted, lower_ascii(name)) == dotted.end()) continue;
        edits.push_back(
            {Edit::Order::opens, cursor.token(i).position, cursor.token(i + 2).end(), quoted_if_needed(name)});
    }
}

Error at_origin(Error error, const Places& places) {
    if (error.position >= 0) error.position = origin_of(places, error.position);
    return error;
}

// The first two steps of SEMANTICS 3. `scopes_of` makes the Scopes of a Cursor.
template <class ScopesOf>
Result<Translated> with_meanings(std::string_view text, const ScopesOf& scopes_of, std::vector<std::string>& warnings) {
    const Translated first = TRY(translate(text));
    const auto convert = [&]() -> Result<Translated> {
        const Cursor cursor(TRY(tokenize(first.text)));
        const Scopes scopes = TRY(scopes_of(cursor));
        std::vector<Edit> edits;
        TRY(convert_by_type(cursor, scopes, edits, warnings));
        keep_names(first.text, cursor, scopes, edits);
        Places places;
        std::string converted = apply_edits(first.text, 0, first.text.size(), edits, &places);
        return Translated{std::move(converted), through(places, first.places)};
    };
    auto second = convert();
    if (!second) return at_origin(std::move(second).error(), first.places);
    return second;
}

// The last step for a query.
Result<RewrittenQuery> with_comparisons(std::string_view text, const Scopes::Find& find) {
    std::vector<Token> tokens = TRY(tokenize(text));
    while (tokens.size() > 1 && tokens[tokens.size() - 2].is(";"))
        tokens.erase(tokens.end() - 2);
    const std::size_t from = tokens.front().position;
    const std::size_t to = tokens.size() > 1 ? tokens[tokens.size() - 2].end() : from;
    std::size_t first = 0;
    const bool explain =
        tokens[0].is_word("explain") && tokens.size() > 3 && tokens[1].is_word("query") && tokens[2].is_word("plan");
    if (explain) first = 3;
    Cursor cursor(std::vector<Token>(tokens.begin() + static_cast<std::ptrdiff_t>(first), tokens.end()));
    const Token& begin = cursor.token(0);
    if (!begin.is_word("select") && !begin.is_word("with") && !begin.is_word("values"))
        return cursor.unexpected({"SELECT", "WITH", "VALUES"});
    for (std::size_t i = 0; cursor.token(i).kind != TokenKind::end; ++i) {
        if (cursor.token(i).is(";"))
            return cursor.error(cursor.token(i), "one statement at a time: text follows the ';'");
    }
    const Scopes scopes = TRY(Scopes::of_query(cursor, find));
    std::vector<Edit> edits;
    for (const Scopes::TableName& name : scopes.table_names()) {
        edits.push_back({Edit::Order::opens, cursor.token(name.span.first).position,
                         cursor.token(name.span.last - 1).end(), name.text});
    }
    RewrittenQuery out;
    TRY(convert_compared(cursor, scopes, 3, edits, out.warnings));
    BucketBounds(cursor, scopes, edits).find();
    keep_names(text, cursor, scopes, edits);
    quote_qualifiers(cursor, scopes, edits);
    out.sql = apply_edits(text, from, to, edits, &out.positions);
    out.tables = scopes.tables();
    if (explain) return out;
    for (auto& column : scopes.result_columns())
        out.column_types.push_back(std::move(column.second));
    return out;
}

}  // namespace

Result<RewrittenQuery> rewrite_query(std::string_view text,
                                     const std::function<const TableShape*(std::string_view name)>& find) {
    std::vector<std::string> warnings;
    const auto scopes_of = [&find](const Cursor& cursor) { return Scopes::of_query(cursor, find); };
    const Translated meant = TRY(with_meanings(text, scopes_of, warnings));
    auto query = with_comparisons(meant.text, find);
    if (!query) return at_origin(std::move(query).error(), meant.places);
    query.value().positions = through(query.value().positions, meant.places);
    query.value().warnings.insert(query.value().warnings.begin(), warnings.begin(), warnings.end());
    return query;
}

std::string shown_type(std::string_view type) {
    if (type == real_duration) return "REAL";
    return std::string(type == some_date ? "TEXT" : type.ends_with('?') ? "" : type);
}

std::size_t RewrittenQuery::user_position(std::size_t rewritten) const {
    return static_cast<std::size_t>(origin_of(positions, static_cast<std::int64_t>(rewritten)));
}

TableShape stream_shape(const std::string& name, const record::Schema& schema) {
    TableShape shape;
    shape.name = name;
    for (const record::Column& column : schema.columns)
        shape.columns.emplace_back(column.name, column.is_untyped ? some_json : record::type_name(column.type));
    for (const HiddenColumn& hidden : hidden_columns)
        shape.columns.emplace_back(hidden.name, hidden.type);
    shape.hidden = hidden_columns.size();
    if (schema.event_time >= 0) shape.event_time = schema.columns[static_cast<std::size_t>(schema.event_time)].name;
    return shape;
}

namespace {

const HiddenColumn* hidden_column(std::string_view name) {
    const auto* found =
        std::ranges::find_if(hidden_columns, [&](const HiddenColumn& hidden) { return same_word(hidden.name, name); });
    return found == hidden_columns.end() ? nullptr : found;
}

}  // namespace

bool is_hidden_column(std::string_view name) {
    return hidden_column(name) != nullptr;
}

void explain_hidden_column(Error& error) {
    constexpr std::string_view unknown = "no such column: ";
    const std::size_t at = error.detail.find(unknown);
    if (at == std::string::npos) return;
    std::string_view name = std::string_view(error.detail).substr(at + unknown.size());
    name.remove_prefix(name.rfind('.') + 1);  // s._offset
    const HiddenColumn* hidden = hidden_column(name);
    if (hidden == nullptr) return;
    error.detail.replace(at, std::string::npos,
                         std::string(hidden->name) +
                             " cannot be read here, because it describes how the event is stored, not its content; " +
                             std::string(hidden->instead));
}

std::string expression_type(const std::string& text, const TableShape& shape, int semantics) {
    const auto scopes_of = [&shape](const Cursor& cursor) { return Scopes::of_expression(cursor, shape); };
    std::vector<std::string> unread;
    const auto translated =
        semantics >= 3 ? with_meanings(text, scopes_of, unread) : Result<Translated>(Translated{text, {}});
    if (!translated) return {};
    auto tokens = tokenize(translated.value().text);
    if (!tokens) return {};
    const Cursor cursor(std::move(tokens).value());
    const auto scopes = scopes_of(cursor);
    if (!scopes) return {};
    const Operands operands(cursor, scopes.value());
    return operands.count() > 0 ? operands.type_of({0, operands.count()}) : std::string();
}

bool keeps_duration(AggregateKind kind) {
    return kind != AggregateKind::count_star && kind != AggregateKind::count && kind != AggregateKind::count_distinct &&
           kind != AggregateKind::var_samp && kind != AggregateKind::var_pop;
}

namespace {

// For the keys, then for all aggregates: the types that their expressions tell.
std::vector<std::string> row_types(const CreateView& view, const record::Schema& schema) {
    const TableShape stream = stream_shape(view.stream, schema);
    std::vector<std::string> types;
    types.reserve(view.keys.size());
    for (const ViewKey& key : view.keys)
        types.push_back(key.kind == ViewKey::Kind::expression ? expression_type(key.sql, stream, view.semantics)
                                                              : "TIMESTAMP");
    for (const auto* items : {&view.items, &view.inner_aggregates}) {
        for (const ViewItem& item : *items) {
            if (!item.is_aggregate) continue;
            std::string& type = types.emplace_back();
            if (item.aggregate == AggregateKind::count_star || item.aggregate == AggregateKind::count ||
                item.aggregate == AggregateKind::count_distinct) {
                type = "INTEGER";
            } else if (item.aggregate == AggregateKind::percentile_disc) {
                type = expression_type(item.argument_sql, stream, view.semantics);
                if (type != "INTEGER" && type != "REAL" && type != "TIMESTAMP") type = some_number;
            } else if (item.aggregate == AggregateKind::avg || item.aggregate >= AggregateKind::approx_quantile) {
                type = "REAL";
            } else {
                type = expression_type(item.argument_sql, stream, view.semantics);
                const bool number = type == "INTEGER" || type == "REAL";
                if (item.aggregate == AggregateKind::sum && !number) type = some_number;
            }
            if (keeps_duration(item.aggregate) &&
                expression_type(item.argument_sql, stream, view.semantics) == some_duration)
                type = type == "REAL" ? real_duration : some_duration;
        }
    }
    return types;
}

}  // namespace

TableShape view_shape(const CreateView& view, const record::Schema& schema) {
    TableShape row;
    for (std::string& type : row_types(view, schema))
        row.columns.emplace_back("_r" + std::to_string(row.columns.size()), std::move(type));
    TableShape shape;
    shape.name = view.name;
    std::size_t next_aggregate = view.keys.size();
    for (const ViewItem& item : view.items) {
        if (item.computed.empty()) {
            const std::size_t slot = item.is_aggregate ? next_aggregate++ : static_cast<std::size_t>(item.key);
            shape.columns.emplace_back(item.name, row.columns[slot].second);
            continue;
        }
        std::string text;
        for (const RowPiece& piece : item.computed)
            text += (piece.text.empty() ? row.columns[piece.slot(view.keys.size())].first : piece.text) + " ";
        shape.columns.emplace_back(item.name, expression_type(text, row, view.semantics));
    }
    return shape;
}

Result<std::string> rewrite_expression(std::string_view text, const TableShape& shape, Places* places, int semantics) {
    const auto scopes_of = [&shape](const Cursor& cursor) { return Scopes::of_expression(cursor, shape); };
    std::vector<std::string> unread;  // a definition has no warnings
    Translated meant{std::string(text), {{0, 0}}};
    if (semantics >= 3) meant = TRY(with_meanings(text, scopes_of, unread));
    const Cursor cursor(TRY(tokenize(meant.text)));
    const Scopes scopes = TRY(scopes_of(cursor));
    std::vector<Edit> edits;
    if (auto converted = convert_compared(cursor, scopes, semantics, edits, unread); !converted)
        return at_origin(std::move(converted).error(), meant.places);
    Places inner;
    std::string out = apply_edits(meant.text, 0, meant.text.size(), edits, &inner);
    if (places != nullptr) *places = through(inner, meant.places);
    return out;
}

}  // namespace weir::sql
