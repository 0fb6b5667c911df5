#include "sql/joined_row.h"

#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/edits.h"
#include "binder/rewrite.h"
#include "sql/parse/cursor.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::sql {
namespace {

using record::ColumnType;

// These stay as they are, and SQLite says whether they are columns.
constexpr auto unbound_words =
    std::to_array<std::string_view>({"true", "false", "end", "like", "glob", "ilike", "regexp", "match"});
constexpr std::array<std::string_view, 8> json_makers = {"json",       "json_object", "json_array",   "json_set",
                                                         "json_patch", "json_insert", "json_replace", "json_remove"};

Result<syntax::Parsed<syntax::Expr>> tree_of(std::string_view text) {
    return syntax::read_expression(text, syntax::Grammar::weir);
}

// Each `name` and `alias.name` that may be a column.
std::vector<TokenSpan> column_references(const syntax::Tree& tree) {
    std::vector<TokenSpan> found;
    for (const syntax::Expr& expr : tree.exprs) {
        if (expr.path.size() > 1)
            found.push_back({expr.token, expr.token + 3});
        else if ((expr.kind == syntax::Kind::column || expr.kind == syntax::Kind::clock) &&
                 !tree.tokens[expr.token].is_one_of(unbound_words))
            found.push_back(expr.span);
    }
    return found;
}

bool is_suffixed(const syntax::Expr& expr) {
    return expr.cast_form == syntax::CastForm::colons || expr.kind == syntax::Kind::at_time_zone;
}

// Whether it has no other operator than ->, outside of parentheses.
bool has_only_arrows(const syntax::Expr& expr) {
    if (expr.is(syntax::Op::member)) return has_only_arrows(*expr.args[0]) && has_only_arrows(*expr.args[1]);
    return binding_of(expr) == syntax::Binding::operand && !is_suffixed(expr);
}

std::optional<ColumnType> type_called(const std::string& name) {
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
    column.name = concat(alias, ".", name);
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
        Source source{join.alias, nullptr, columns.size(), 3, join.only_filters};
        if (join.kind == Join::Kind::each) {
            columns.push_back(joined_column(join.alias, "key", ColumnType::json, true));
            columns.push_back(joined_column(join.alias, "value", ColumnType::json, true));
            columns.push_back(joined_column(join.alias, "type", ColumnType::text, false));
        } else {
            source.stream = find(join.name);
            if (source.stream == nullptr)
                return error_at(join.position, "there is no table or stream named " + join.name, Errc::not_found);
            source.count = source.stream->schema.columns.size() - (source.stream->is_table() ? 1 : 0);
            for (std::size_t c = 0; c < source.count; ++c) {
                const record::Column& column = source.stream->schema.columns[c];
                columns.push_back(joined_column(join.alias, column.name, column.type, column.is_untyped));
                columns.back().subtype = column.subtype;
                columns.back().precision = column.precision;
                columns.back().scale = column.scale;
            }
            columns.push_back(joined_column(join.alias, "(has a partner)", ColumnType::integer, false));
        }
        for (std::size_t c = source.first; c < columns.size(); ++c)
            if (schema.column(columns[c].name) >= 0)
                return error_at(join.position,
                                concat(stream, " has a column called ", columns[c].name, ": choose another alias"));
        row.sources_.push_back(std::move(source));
    }
    return row;
}

Status JoinedRow::add_column(record::Column column) {
    if (schema_.column(column.name) >= 0)
        return make_error(Errc::invalid_argument, "the stream has a column called ", column.name,
                          ", which is reserved");
    schema_.columns.push_back(std::move(column));
    return {};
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
    const auto parsed = tree_of(expression.sql);
    if (!parsed) return expression;  // whoever compiles it says why
    const syntax::Tree& tree = parsed.value().tree;
    std::vector<Edit> edits;
    for (const TokenSpan span : column_references(tree)) {
        const Token& first = tree.tokens[span.first];
        const Token& last = tree.tokens[span.last - 1];
        const std::string name = token_value(last);
        const std::int64_t position = origin_of(expression.places, static_cast<std::int64_t>(first.position));
        const bool is_qualified = &first != &last;
        int found = -1;
        for (std::size_t s = 0; s < std::min(visible, sources_.size()); ++s) {
            if (is_qualified && !same_word(sources_[s].alias, token_value(first))) continue;
            if (sources_[s].only_filters && s + 1 != visible) continue;
            const int column = find_in(sources_[s], name);
            if (column >= 0 && found >= 0) {
                return error_at(position, concat("column ", name, " is ambiguous: write ",
                                                 sources_[source_of(static_cast<std::size_t>(found))].alias, ".", name,
                                                 " or ", sources_[s].alias, ".", name));
            }
            found = std::max(found, column);
        }
        if (found < 0 && is_qualified) {
            Error error = with_reason(Reason::no_such_column,
                                      error_at(position, concat("no such column: ", tree.text(span))), tree.text(span));
            explain_hidden_column(error);
            return error;
        }
        if (found < 0) continue;  // SQLite says what it is
        edits.push_back(replacing(tree, span, quoted_name(schema_.columns[static_cast<std::size_t>(found)].name)));
    }
    return apply_edits(expression, edits);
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
    const std::optional<Token> name = only_token(bound);
    return name && name->kind == TokenKind::quoted ? schema_.column(token_value(*name)) : -1;
}

std::vector<std::size_t> JoinedRow::columns_in(std::string_view bound) const {
    std::vector<std::size_t> columns;
    // Any name counts: whatever SQLite takes for a column must have its values.
    for (const Token& name : names_in(bound)) {
        const int column = schema_.column(token_value(name));
        if (column >= 0) columns.push_back(static_cast<std::size_t>(column));
    }
    return columns;
}

std::uint32_t JoinedRow::sources_of(std::string_view bound) const {
    std::uint32_t sources = 0;
    const auto parsed = tree_of(bound);
    if (!parsed) return sources;
    for (const TokenSpan span : column_references(parsed.value().tree)) {
        const int column = schema_.column(token_value(parsed.value().tokens[span.first]));
        if (column >= 0) sources |= 1u << source_of(static_cast<std::size_t>(column));
    }
    return sources;
}

std::vector<Placed> conjuncts(const Placed& condition) {
    const auto parsed = tree_of(condition.sql);
    if (!parsed) return {condition};
    const Cursor cursor(parsed.value().tokens);
    std::vector<Placed> found;
    for (const syntax::Expr* part : syntax::conjuncts(parsed.value().root))
        found.push_back(cursor.placed(part->span).within(condition.places));
    return found;
}

std::optional<std::int64_t> collate_position(const Placed& expression) {
    const auto parsed = tree_of(expression.sql);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    const auto found = std::ranges::find(tree.exprs, syntax::Kind::collate, &syntax::Expr::kind);
    if (found == tree.exprs.end()) return std::nullopt;
    return origin_of(expression.places, static_cast<std::int64_t>(tree.tokens[found->token].position));
}

std::optional<Comparison> comparison(const Placed& condition) {
    const auto parsed = tree_of(condition.sql);
    if (!parsed) return std::nullopt;
    const syntax::Expr& test = *parsed.value().root;
    const bool is_equality = test.is(syntax::Op::equal);
    if (!is_equality && !(test.kind == syntax::Kind::binary && binding_of(test) == syntax::Binding::order))
        return std::nullopt;
    for (const syntax::Expr* side : test.args)
        if (binding_of(*side) <= syntax::Binding::order) return std::nullopt;
    const Cursor cursor(parsed.value().tokens);
    return Comparison{cursor.placed(test.args[0]->span).within(condition.places),
                      cursor.placed(test.args[1]->span).within(condition.places),
                      is_equality ? "=" : std::string(cursor.token(test.token).text)};
}

std::optional<ColumnType> computed_type(const std::string& bound, const record::Schema& schema) {
    const auto told = bind_expression(bound, stream_shape("", schema), since::postgres_syntax);
    for (const ColumnType type : {ColumnType::timestamp, ColumnType::boolean})
        if (told && told.value().type == record::type_name(type)) return type;
    const auto parsed = tree_of(bound);
    if (!parsed) return std::nullopt;
    const syntax::Expr& whole = *parsed.value().root;
    const bool makes_json = whole.kind == syntax::Kind::call && parsed.value().tokens[0].is_one_of(json_makers);
    if (makes_json || (whole.is(syntax::Op::member) && has_only_arrows(whole))) return ColumnType::json;
    if (whole.kind != syntax::Kind::cast) return std::nullopt;
    // x::INTEGER counts only where x is one operand.
    const syntax::Expr* operand = &whole;
    while (is_suffixed(*operand))
        operand = operand->args[0];
    return binding_of(*operand) == syntax::Binding::operand ? type_called(whole.type->word) : std::nullopt;
}

}  // namespace weir::sql
