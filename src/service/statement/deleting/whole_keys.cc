#include "statement/deleting/whole_keys.h"

#include "base/ascii.h"
#include "definitions/table_key.h"
#include "query/row_source.h"
#include "sql/column_paths.h"
#include "statement/writing/composed_query.h"
#include "statement/writing/held_keys.h"
#include "syntax/parser.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t whole_keys_max = 4000, whole_key_bytes_max = 1024;

// Returns the expressions with which the test compares this column. Empty: it is another test.
std::span<const syntax::Expr* const> compared_with(const syntax::Expr& test, const std::string& qualifier,
                                                   const record::Column& column) {
    const auto is_column = [&](const syntax::Expr* one) {
        const syntax::Expr& bare = one->bare();
        return bare.kind == syntax::Kind::column && bare.path.back().text == column.name &&
               (bare.path.size() == 1 || (bare.path.size() == 2 && same_text(bare.path[0].text, qualifier)));
    };
    const bool is_equal = test.kind == syntax::Kind::binary && test.op == syntax::Op::equal;
    if (test.is_negated || (!is_equal && test.kind != syntax::Kind::in_list) || test.args.size() < 2) return {};
    const std::span<const syntax::Expr* const> operands(test.args.data(), test.args.size());
    if (is_column(operands[0])) return operands.subspan(1);
    return is_equal && is_column(operands[1]) ? operands.first(1) : operands.first(0);
}

}  // namespace

std::optional<std::vector<std::string>> whole_keys_of(const Run& run, const record::Stream& table,
                                                      const sql::DeleteRows& deletion) {
    if (deletion.where.text.empty() || !deletion.from.text.empty()) return std::nullopt;
    ComposedQuery condition(deletion);
    condition.add(deletion.where);
    const auto parsed = syntax::read_expression(condition.text(), syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const std::vector<const syntax::Expr*> tests = syntax::conjuncts(parsed.value().root);
    if (tests.size() != table.primary_key.size()) return std::nullopt;
    std::vector<apply::TableKey> keys(1);
    for (std::size_t part = 0; part < table.primary_key.size(); ++part) {
        const record::Column& column = table.schema.columns[static_cast<std::size_t>(table.primary_key[part])];
        std::span<const syntax::Expr* const> constants;
        for (const syntax::Expr* test : tests)
            if (constants.empty()) constants = compared_with(test->bare(), deletion.qualifier(), column);
        if (constants.empty() || keys.size() * constants.size() > whole_keys_max ||
            sql::is_masked(table.schema.masks, column))
            return std::nullopt;
        const std::vector<apply::TableKey> beginnings = std::exchange(keys, {});
        for (const syntax::Expr* constant : constants) {
            const std::optional<query::OwnedValue> value = key_constant(column, constant, run.request.parameters);
            for (apply::TableKey key : beginnings) {
                if (!value || !apply::add_to_table_key(table, key, part, query::borrow(*value)) ||
                    key.bytes.size() > whole_key_bytes_max)
                    return std::nullopt;
                keys.push_back(std::move(key));
            }
        }
    }
    std::vector<std::string> whole(keys.size());
    std::ranges::transform(keys, whole.begin(), apply::whole_key);
    std::ranges::sort(whole);
    whole.erase(std::unique(whole.begin(), whole.end()), whole.end());
    return whole;
}

}  // namespace weir::statement
