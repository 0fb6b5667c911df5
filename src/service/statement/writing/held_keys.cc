#include "statement/writing/held_keys.h"

#include "base/check.h"
#include "base/number_text.h"
#include "query/row_source.h"
#include "record/subtypes.h"
#include "statement/packed_values.h"
#include "statement/writing/table_rows.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace weir::statement {

std::optional<query::OwnedValue> key_constant(const record::Column& column, const syntax::Expr* expr,
                                              std::span<const query::OwnedValue> parameters) {
    const bool is_uuid = column.subtype == record::Subtype::uuid;
    const bool is_integer = column.type == record::ColumnType::integer;
    if (!is_integer && column.type != record::ColumnType::text) return std::nullopt;
    if (column.is_untyped || column.is_exact() || (!is_uuid && column.subtype != record::Subtype::none))
        return std::nullopt;
    const std::string_view own_type = is_integer ? "integer" : is_uuid ? "uuid" : "text";
    while (expr->kind == syntax::Kind::parentheses ||
           (expr->kind == syntax::Kind::cast && expr->type->word == own_type))
        expr = expr->args[0];

    query::OwnedValue value;
    if (expr->kind == syntax::Kind::unary && expr->op == syntax::Op::negate &&
        expr->args[0]->kind == syntax::Kind::number)
        if (const auto number = number_from<std::int64_t>(expr->args[0]->text)) value = query::number_or_null(-*number);
    if (expr->kind == syntax::Kind::parameter && expr->number >= 1 &&
        std::cmp_less_equal(expr->number, parameters.size()))
        value = parameters[static_cast<std::size_t>(expr->number) - 1];
    if (expr->kind == syntax::Kind::string) value = query::own(store::Value::of(expr->text));
    if (const auto number = number_from<std::int64_t>(expr->text); expr->kind == syntax::Kind::number && number)
        value = query::number_or_null(*number);
    if (value.type != (is_integer ? store::ValueType::integer : store::ValueType::text)) return std::nullopt;
    if (is_uuid && record::uuid_of_text(value.text) != value.text) return std::nullopt;
    return value;
}

namespace {

std::optional<query::OwnedValue> fixed_value(const record::Schema& schema, int place, const syntax::Expr& test,
                                             std::span<const query::OwnedValue> parameters) {
    if (test.kind != syntax::Kind::binary || test.op != syntax::Op::equal || test.is_negated) return std::nullopt;
    for (const auto& [name, other] :
         std::array{std::pair(test.args[0], test.args[1]), std::pair(test.args[1], test.args[0])})
        if (name->kind == syntax::Kind::column && schema.column(name->path.back().text) == place)
            return key_constant(schema.columns[static_cast<std::size_t>(place)], other, parameters);
    return std::nullopt;
}

}  // namespace

Status index_held_rows(const Context& context, const record::StreamPtr& table, const HeldRows& held) {
    CHECK(table->is_table());
    HeldRows::Index& index = held.index;
    if (index.version != table->version) index = {.version = table->version};
    CHECK(index.bytes <= held.lines.size());
    const DecodedRows decoded = TRY(decode_rows(context, table, held.lines.substr(index.bytes)));
    if (decoded.rejection) return *decoded.rejection;
    for (const std::vector<query::OwnedValue>& row : decoded.rows) {
        index.last_lines[packed_key(*table, borrowed_row(row))] = index.bytes;
        index.bytes = std::min(held.lines.find('\n', index.bytes), held.lines.size() - 1) + 1;
    }
    return index.bytes == held.lines.size() ? Status() : Error{Errc::corrupt, "the held rows could not be read back"};
}

Result<query::OwnedRows> last_held_rows(const Context& context, const record::StreamPtr& table, const HeldRows& held,
                                        const std::optional<PackedKeys>& keys) {
    TRY(index_held_rows(context, table, held));
    const auto& last_lines = held.index.last_lines;
    std::vector<std::size_t> begins;
    if (keys) {
        for (const std::string& key : *keys)
            if (const auto found = last_lines.find(key); found != last_lines.end()) begins.push_back(found->second);
    } else {
        for (const auto& [key, begin] : last_lines)
            begins.push_back(begin);
    }
    std::ranges::sort(begins);
    std::string lines;
    for (const std::size_t begin : begins)
        lines.append(held.lines, begin, held.lines.find('\n', begin) - begin).push_back('\n');
    return TRY(decode_rows(context, table, lines)).rows;
}

std::optional<std::string> fixed_key(const record::Stream& table, const std::string& condition,
                                     std::span<const query::OwnedValue> parameters) {
    const auto parsed = syntax::read_expression(condition, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const std::vector<const syntax::Expr*> tests = syntax::conjuncts(parsed.value().root);
    std::string key;
    for (const int place : table.primary_key) {
        std::optional<query::OwnedValue> value;
        for (const syntax::Expr* test : tests)
            if (!value) value = fixed_value(table.schema, place, *test, parameters);
        if (!value) return std::nullopt;
        pack_value(key, query::borrow(*value));
    }
    return key;
}

}  // namespace weir::statement
