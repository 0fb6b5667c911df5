// Finds the expressions that may fail, depending on the values in their rows. Private to pushdown/.
//
// The analysis is conservative: a function that is not known to be safe for its arguments is a risk. Limits on the size
// of a text or a number are ignored.
#pragma once

#include "pushdown/detail/query_names.h"
#include "syntax/tree.h"

#include <cstddef>
#include <cstdint>
#include <map>

namespace weir::sql {

class ValueRisks {
  public:
    explicit ValueRisks(const QueryNames& names) : names_(names) {}

    // A column of a subquery has the risk of its expression.
    bool is_risky(const syntax::Expr& value) { return judge(value, 0).is_risky; }

  private:
    enum class Holds : std::uint8_t { constant, number, decimal, time_text, json, anything };
    struct Verdict {
        Holds holds = Holds::anything;
        bool is_risky = false;
    };
    Verdict judge(const syntax::Expr& written, std::size_t depth);
    Verdict judge_operation(const syntax::Expr& value, std::size_t depth);
    Verdict judge_name(const syntax::Expr& name, std::size_t depth);
    Verdict judge_column(const QueryNames::Column& column, std::size_t depth);
    static bool takes_safely(const syntax::Expr& value, std::size_t argument, Holds holds);

    const QueryNames& names_;
    std::map<const syntax::Expr*, Verdict> known_;
};

}  // namespace weir::sql
