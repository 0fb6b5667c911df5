// Any text as a query and as a change on the PostgreSQL port. It becomes SQL, or an error with an SQLSTATE.
#include "pgsql/translate.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    std::vector<pgsql::Relation> relations;
    for (const auto& [table, kind] : {std::pair("s", "stream"), std::pair("t", "table")})
        for (const char* type : {"INTEGER", "TEXT", "REAL", "BOOLEAN", "JSON", "DECIMAL(12, 2)"})
            pgsql::add_column(relations, table, kind, std::string(1, static_cast<char>(type[0] - 'A' + 'a')), type);
    pgsql::add_column(relations, "t", "table", "ts", "TIMESTAMP");
    pgsql::Session session{"user", "weir", "Europe/Berlin"};
    session.relations = [&relations] { return std::span<const pgsql::Relation>(relations); };
    const std::vector<pgsql::Parameter> parameters{{.value = "1"}, {.value = "{1,2}"}, {}};
    for (const pgsql::Translation& result :
         {pgsql::translate(input, session, parameters), pgsql::translate_change(input, session, parameters)})
        require(result.error ? result.error->state.size() == 5 && !result.error->message.empty() : !result.sql.empty());
    return 0;
}
