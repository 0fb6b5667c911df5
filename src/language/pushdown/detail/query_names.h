// What the names of a bound statement mean, by SQLite's rules. A name whose meaning is not certain has none here.
// Private to pushdown/.
#pragma once

#include "binder/from_columns.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::sql {

class QueryNames {
  public:
    using Column = FromColumns::Column;
    struct Scope {
        const syntax::Query& query;
        const syntax::Select& select;
        FromColumns from;
        const Scope* outer = nullptr;   // whose columns it can read too
        const Scope* reader = nullptr;  // that has it in its FROM; of a WITH, the first
        bool may_have_other_columns = false;
    };
    struct Source {  // an entry of FROM
        const Scope* scope = nullptr;
        std::optional<TableShape> shape = {};  // if the catalog has it
        const syntax::Query* query = nullptr;  // of a subquery, or of `common`
        const syntax::CommonTable* common = nullptr;
    };
    struct Reference {
        const Scope* scope = nullptr;             // that has it; null: unknown
        std::vector<const Column*> columns = {};  // several if tables share the name, and none for an item's name
        bool is_in_with = false;
    };
    struct Output {                           // a column of a SELECT's result
        const syntax::Expr* value = nullptr;  // without parentheses; null if it comes from a *
        const Column* column = nullptr;       // if it is just that
    };

    QueryNames(const syntax::Tree& tree, const syntax::Query& root, const FindShape& find);
    QueryNames(const QueryNames&) = delete;
    QueryNames& operator=(const QueryNames&) = delete;

    // The SELECTs that may run, which leaves out a WITH that nobody reads. Empty if the statement is too involved.
    const std::deque<Scope>& scopes() const { return scopes_; }
    const Scope* scope_of(const syntax::Select& select) const;
    const Source& source_of(const syntax::Table& table) const { return sources_.at(&table); }  // of a scope
    const std::map<const syntax::Expr*, Reference>& references() const { return references_; }
    // A query has a higher rank than all that it reads.
    std::size_t rank_of(const syntax::Query& query) const { return ranks_.at(&query); }

    const Column* column_of(const syntax::Expr& value) const;  // null: it is more than one column's name
    std::size_t place_of(const Column& column) const;          // in its table
    // Returns the table whose row decides the value. Null: it reads none or several, or has a subquery or a COLLATE.
    const syntax::Table* table_of(const syntax::Expr& value) const;
    std::optional<Output> output_of(const syntax::Select& select, std::size_t place) const;

    bool is_closed(const syntax::Query& query) const;  // it is known to read no column from outside
    // Returns the tables of a WITH outside of the query that it names.
    std::vector<const syntax::CommonTable*> commons_around(const syntax::Query& query) const;
    std::size_t uses_of(const syntax::CommonTable& common) const { return uses_.at(&common); }
    bool is_recursive(const syntax::CommonTable& common) const { return recursive_.contains(&common); }

  private:
    struct Around {
        const Scope* outer = nullptr;
        const Scope* reader = nullptr;
        bool is_in_with = false;
        std::size_t depth = 0;
    };
    bool visit(const syntax::Query& query, Around around);
    bool visit_table(const syntax::Table& table, Scope& scope, Around around);
    bool visit_value(const syntax::Expr& value, const Scope& scope, Around around);
    Reference resolve(const syntax::Expr& name, const Scope& innermost) const;

    const syntax::Tree& tree_;
    const FindShape& find_;
    std::deque<Scope> scopes_;
    std::map<const syntax::Table*, Source> sources_;
    std::map<const syntax::Expr*, Reference> references_;
    std::map<const syntax::Query*, std::size_t> ranks_;
    std::map<const syntax::CommonTable*, std::size_t> uses_;
    std::set<const syntax::CommonTable*> recursive_;
};

inline bool is_within(std::size_t token, syntax::TokenSpan span) {
    return token >= span.first && token < span.last;
}

}  // namespace weir::sql
