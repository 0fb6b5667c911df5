#include "statement/deleting/delete_guard.h"

#include "base/reason.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "statement/deleting/missing_member.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

class DeleteGuard {
  public:
    DeleteGuard(const SearchedCondition& searched, const catalog::CatalogSnapshot& visible, const RunQuery& run_query,
                const syntax::Tree& tree)
        : searched_(searched), visible_(visible), run_query_(run_query), tree_(tree) {}

    Status check() {
        reads_ =
            TRY(sql::query_reads(searched_.query, [this](std::string_view name) { return shape_of(name); })).columns;
        std::ranges::stable_sort(reads_, {}, start_of);
        for (const syntax::Expr& expr : tree_.exprs)
            if (expr.kind == syntax::Kind::column) TRY(check_member(expr));
        return {};
    }

  private:
    using Row = std::vector<store::Value>;

    static std::size_t start_of(const sql::ColumnRead& read) { return read.name.from; }

    const sql::TableShape* shape_of(std::string_view written) {
        const std::string name = visible_.declared_name(std::string(written));
        if (const auto known = shapes_.find(name); known != shapes_.end()) return &known->second;
        const record::StreamPtr relation = visible_.source(name);
        if (relation == nullptr) return nullptr;
        sql::TableShape shape = sql::stream_shape(relation->name, relation->schema);
        // A view has no hidden columns.
        if (relation->view) shape.columns.resize(shape.columns.size() - std::exchange(shape.hidden, 0));
        return &(shapes_[name] = std::move(shape));
    }

    // Null: the name is an alias or a word such as TRUE, or its table is not known.
    const sql::ColumnRead* read_of(const syntax::Expr& name) const {
        const auto read = std::ranges::lower_bound(reads_, tree_.begin(name.span), {}, start_of);
        return read != reads_.end() && read->name.to <= tree_.end(name.span) ? &*read : nullptr;
    }

    Status check_member(const syntax::Expr& name) {
        const sql::ColumnRead* read = read_of(name);
        if (read == nullptr || read->member.empty() || visible_.source(read->table) == nullptr) return {};
        std::span<const syntax::Name> path = name.path;
        for (std::size_t token = name.span.first; tree_.tokens[token].position < read->name.from; token += 2)
            path = path.subspan(1);  // a qualifier and its dot
        const bool is_bare = read->by == sql::ColumnRead::By::member;
        const std::string written = syntax::dotted_name(path);
        const std::string member = syntax::dotted_name(path.subspan(is_bare ? 0 : 1));
        if (member.empty() || !checked_.emplace(read->table, written).second) return {};
        const bool is_risky = searched_.has_matches && may_match_by_absence(searched_.condition, written);
        // The search warns of a bare member that the sample lacks, so most statements need no second scan.
        if (!is_bare && !searched_.has_matches) return {};
        if ((is_bare && !is_risky && !searched_.has_warnings) || TRY(has_member(*read, member))) return {};
        const std::string meant = TRY(similar_name(*read, member));
        if (meant.empty() && !is_risky) return {};
        return with_reason(Reason::no_such_column,
                           make_error(Errc::invalid_argument, written, " is no column of ", read->table,
                                      ", and no event has that member",
                                      meant.empty() ? ", so the condition could match events because they lack it."
                                                    : "; did you mean " + meant + '?',
                                      " Nothing was changed. If the name is right, write ",
                                      sql::quoted_if_needed(read->column), " ->> ", sql::quote_string("$." + member)));
    }

    // The sample behind sys.fields lacks rare members and outlives expired events, so this asks the events.
    Result<bool> has_member(const sql::ColumnRead& read, const std::string& member) const {
        const std::string column = sql::quoted_name(read.column);
        bool is_found = false;
        // A dot is a step of the path, or it was part of a quoted name.
        TRY(run_query_(concat("SELECT 1 FROM ", sql::quoted_name(read.table), " WHERE ", column, " -> ",
                              sql::quote_string("$." + member), " IS NOT NULL OR ", column, " -> ",
                              sql::quote_string("$.\"" + member + '"'), " IS NOT NULL LIMIT 1"),
                       [&is_found](const Row&) { is_found = true; }));
        return is_found;
    }

    // The column or member that was probably meant. Empty: no name is similar.
    Result<std::string> similar_name(const sql::ColumnRead& read, const std::string& member) {
        const bool is_bare = read.by == sql::ColumnRead::By::member;
        std::vector<std::string> known;
        if (is_bare)
            for (const auto& column : shape_of(read.table)->columns)
                known.push_back(column.first);
        TRY(run_query_(concat("SELECT DISTINCT substr(j.fullkey, 3) FROM (SELECT ", sql::quoted_name(read.column),
                              " AS document FROM ", sql::quoted_name(read.table),
                              " LIMIT 10000) AS e, json_tree(e.document) AS j WHERE j.fullkey NOT LIKE '%]%' AND "
                              "j.fullkey <> '$' LIMIT 10000"),
                       [&known](const Row& row) { std::erase(known.emplace_back(row[0].text), '"'); }));
        const std::string* same = sql::find_named(known, member);
        if (same == nullptr) same = sql::find_named(known, "payload." + member);
        const std::string name = same != nullptr ? *same : nearest(member, known);
        // The column payload hides an event's own member of that name.
        const bool needs_column = !name.empty() && (!is_bare || name.starts_with("payload."));
        return needs_column ? concat(sql::quoted_if_needed(read.column), ".", name) : name;
    }

    const SearchedCondition& searched_;
    const catalog::CatalogSnapshot& visible_;
    const RunQuery& run_query_;
    const syntax::Tree& tree_;
    std::map<std::string, sql::TableShape> shapes_;
    std::vector<sql::ColumnRead> reads_;                     // in the order of the text
    std::set<std::pair<std::string, std::string>> checked_;  // a table, and a member as it is written
};

}  // namespace

Status guard_deletion(const SearchedCondition& searched, const catalog::CatalogSnapshot& visible,
                      const RunQuery& run_query) {
    if (!searched.has_matches && !searched.has_warnings) return {};
    const auto parsed = TRY(syntax::read_query(searched.query, syntax::Grammar::weir));
    return DeleteGuard(searched, visible, run_query, parsed.tree).check();
}

}  // namespace weir::statement
