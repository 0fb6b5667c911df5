// What each name of a query is bound to, and what else it could have meant. names.cc finds the doubts in these.
// Private to binder/.
#pragma once

#include "binder/typing/scope.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql::binder {

struct NameUse {
    // An entry of FROM whose events may have a member with this name.
    struct Rival {
        const syntax::Select* select = nullptr;
        std::size_t source = 0;
        std::string relation, qualifier;
        bool is_hidden = false;  // if the member were a column, the name would mean it or be ambiguous
        bool is_in_subquery = false;
    };

    const syntax::Expr* written = nullptr;
    const syntax::Select* select = nullptr;  // in which it stands
    const syntax::Select* owner = nullptr;   // which has its table or alias. Null: unknown, and the rest is not set
    std::optional<std::size_t> source = {};  // in the owner's FROM. Nothing: it is an alias
    std::string name = {};                   // without its qualifier
    std::string qualifier = {};
    std::string column = {}, member = {};  // what it reads
    const syntax::Expr* value = nullptr;   // the item behind an alias, or behind the column of a subquery
    bool is_qualified = false;
    bool has_other_table = false;    // its author may have expected the name in another table
    std::vector<Rival> rivals = {};  // the nearest come first
};

// Returns nothing for the words TRUE and FALSE.
std::optional<NameUse> use_of(const Scope& scope, const syntax::Expr& written, const Resolved& found);

// Returns the uses in the order of the text. It is defined in binder.cc.
std::vector<NameUse> name_uses(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                               bool is_view);

}  // namespace weir::sql::binder
