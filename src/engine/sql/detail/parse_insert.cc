// INSERT INTO name [(columns)] query. The query is bound when it runs.
#include "sql/detail/parse_stream.h"

#include <algorithm>
#include <array>

namespace weir::sql {

Result<Insert> parse_insert(Cursor& cursor, std::string_view text) {
    Insert insert;
    TRY(cursor.expect({"INTO"}));
    if (cursor.peek(1).is(".") && cursor.accept({"public"})) cursor.advance();
    insert.name = TRY(cursor.name("a stream or table after INSERT INTO"));
    if (cursor.accept_op("(")) {
        do {
            insert.columns.push_back(TRY(cursor.name("a column")));
        } while (cursor.accept_op(","));
        TRY(cursor.expect_op(")", "the columns of INSERT"));
    }
    if (!cursor.sees({"SELECT"}) && !cursor.sees({"WITH"}) && !cursor.sees({"VALUES"}))
        return cursor.unexpected({"SELECT", "WITH", "VALUES"});
    const std::size_t first = cursor.at();
    bool is_copy = insert.columns.empty() && cursor.sees({"SELECT"}) && cursor.peek(1).is("*") &&
                   cursor.peek(2).is_word("FROM") && cursor.peek(3).is_name();
    constexpr auto clauses = std::to_array<std::string_view>(
        {"group", "having", "window", "qualify", "order", "limit", "offset", "fetch", "union", "except", "intersect"});
    int depth = 0;
    for (; cursor.peek().kind != TokenKind::end && !cursor.peek().is(";"); cursor.advance()) {
        const Token& token = cursor.peek();
        depth += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        if (depth < 0) return cursor.error(token, "')' without '('");
        if (depth > 0) continue;
        if (cursor.sees({"ON", "CONFLICT"}) || token.is_word("RETURNING"))
            return cursor.unsupported(token,
                                      "INSERT has no ON CONFLICT and no RETURNING: it replaces a table's row of the "
                                      "same key, and a stream's DEDUP KEY drops repeats");
        is_copy = is_copy && !token.is_one_of(clauses);
    }
    const auto from = [&](std::size_t token) {
        const std::size_t begin = cursor.token(token).position;
        return std::string(text.substr(begin, cursor.token(cursor.at() - 1).end() - begin));
    };
    insert.query = from(first);
    insert.query_position = static_cast<std::int64_t>(cursor.token(first).position);
    const std::size_t count = cursor.at() - first;
    const bool has_condition = count > 5 && cursor.token(first + 4).is_word("WHERE");
    if (!is_copy || (count != 4 && !has_condition)) return insert;
    insert.source = token_value(cursor.token(first + 3));
    if (has_condition) insert.condition = from(first + 5);
    return insert;
}

}  // namespace weir::sql
