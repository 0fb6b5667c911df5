// The query inside a CREATE, among Weirhouse's own clauses. Positions count bytes in the statement.
#pragma once

#include "pgsql/translate.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::pgsql {

struct Definition {
    enum class Kind : std::uint8_t { plain_view, view, refreshed_view, stream, table, alert, saved_query };

    Kind kind = Kind::view;
    std::string name = {};
    std::vector<std::string> columns = {};                      // the list behind the name of a view
    std::vector<std::pair<std::string, Type>> parameters = {};  // those that a saved query declares, with their colon
    std::size_t as_position = 0, query_begin = 0, query_end = 0;

    bool follows_readers_zone() const { return kind == Kind::plain_view || kind == Kind::saved_query; }
    bool is_incremental() const { return kind == Kind::view || kind == Kind::stream || kind == Kind::table; }
};

// Nothing: the statement defines no query, its query is a translation already, or it names a SEMANTICS of our SQL.
std::optional<Definition> definition_in(std::string_view statement);

// Translates the query. `sql` is all of the new statement that follows AS, with the clauses behind the query. Its
// results have their names, and our own types. It has the session's zone written into it, unless it follows that of
// each reader. The error may also say what a translation would spoil. For a refreshed view, use translate().
Translation translate_query_of(std::string_view statement, const Definition& definition, Session session);
// The error that it would give for the syntax alone.
std::optional<Problem> syntax_error(std::string_view statement, const Definition& definition);

}  // namespace weir::pgsql
