// What an expression holds, and whether SQLite converts it before it compares it with another. Private to pushdown/.
#pragma once

#include "pushdown/detail/pushed_statement.h"

#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::sql {

struct Comparand {
    // `words` are texts that never read as a number, such as DATEs and DECIMALs. Each also stands for NULL.
    enum class Holds : std::uint8_t { null, integers, reals, numbers, texts, words, anything };
    Affinity affinity;
    Holds holds = Holds::anything;

    // nullopt: its affinity is not known.
    static std::optional<Comparand> of(const SubqueryPlanner& subqueries, const QueryNames& names,
                                       const QueryNames::Output& value);

    // Returns NUMERIC or TEXT if `=` converts this side to that affinity, and that can change the result. Empty: it
    // does not. nullopt: that is not known.
    std::optional<std::string_view> conversion_beside(const Comparand& other) const;
};

}  // namespace weir::sql
