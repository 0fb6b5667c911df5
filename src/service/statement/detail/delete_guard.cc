#include "statement/detail/delete_guard.h"

#include "base/ascii.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "statement/detail/missing_member.h"
#include "syntax/parser.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

using Columns = std::vector<const syntax::Expr*>;

// The columns in an expression such as lower(trim(id)), in the order of the text.
Columns columns_in(const syntax::Expr& operand) {
    if (operand.kind == syntax::Kind::column) return {&operand};
    Columns found;
    for (const syntax::Expr* argument : operand.args)
        std::ranges::copy(columns_in(*argument), std::back_inserter(found));
    return found;
}

// Whether they are written as id and p.id, or twice as p.id.
bool may_be_same_column(const syntax::Expr& left, const syntax::Expr& right) {
    const auto &a = left.path, &b = right.path;
    return !a.empty() && !b.empty() && same_text(a.back().text, b.back().text) &&
           (a.size() != b.size() || same_text(a[0].text, b[0].text));
}

// Returns the two names if a comparison or a call may have the same column on both sides, and else nothing.
Columns repeated_column(const syntax::Expr& expr) {
    if (expr.args.size() < 2) return {};
    // Only instr(id, p.id) is suspect, because substr(email, instr(email, '@')) repeats its column on purpose.
    if (expr.kind == syntax::Kind::call)
        return may_be_same_column(*expr.args[0], *expr.args[1]) ? Columns{expr.args[0], expr.args[1]} : Columns();
    const syntax::Binding binding = syntax::binding_of(expr);
    if (binding != syntax::Binding::equality && binding != syntax::Binding::order) return {};
    const Columns left = columns_in(*expr.args[0]);
    for (const syntax::Expr* operand : std::span(expr.args).subspan(1)) {
        const Columns right = columns_in(*operand);
        // total - paid > total / 10 also repeats its column on purpose.
        if (binding == syntax::Binding::order && left.size() + right.size() > 2) continue;
        if (!left.empty() && !right.empty() && may_be_same_column(*left[0], *right[0])) return {left[0], right[0]};
    }
    return {};
}

class DeleteGuard {
  public:
    DeleteGuard(const SearchedCondition& searched, const catalog::CatalogSnapshot& visible, const RunQuery& run_query,
                const syntax::Tree& tree)
        : searched_(searched), visible_(visible), run_query_(run_query), tree_(tree) {}

    Status check() {
        const std::vector<syntax::SelectedName> selected = syntax::names_selected_as_values(tree_);
        const auto repeats_column = [](const syntax::Expr& expr) { return !repeated_column(expr).empty(); };
        const bool has_join = !searched_.joined_target.empty();
        describes_ = has_join || !selected.empty() || std::ranges::any_of(tree_.exprs, repeats_column);
        reads_ =
            TRY(sql::query_reads(searched_.query, [this](std::string_view name) { return shape_of(name); })).columns;
        TRY(described_);
        std::ranges::stable_sort(reads_, {}, start_of);
        for (const syntax::SelectedName& one : selected)
            TRY(check_is_inner(one));
        if (!searched_.has_matches) return {};
        for (const syntax::Expr& expr : tree_.exprs) {
            if (expr.kind == syntax::Kind::column) TRY(check_member(expr));
            if (const Columns sides = repeated_column(expr); !sides.empty())
                TRY(check_sides_differ(*sides[0], *sides[1]));
        }
        return has_join ? check_reads_target() : Status();
    }

  private:
    using Row = std::vector<store::Value>;

    static std::size_t start_of(const sql::ColumnRead& read) { return read.name.from; }

    const sql::TableShape* shape_of(std::string_view written) {
        const std::string name = visible_.declared_name(std::string(written));
        if (const auto known = shapes_.find(name); known != shapes_.end()) return &known->second;
        sql::TableShape shape{name, {}};
        if (const record::StreamPtr relation = visible_.source(name)) {
            shape = sql::stream_shape(relation->name, relation->schema);
            // A view has no hidden columns.
            if (relation->view) shape.columns.resize(shape.columns.size() - std::exchange(shape.hidden, 0));
        } else if (!describes_ || !describe(shape)) {
            return nullptr;
        }
        return &(shapes_[name] = std::move(shape));
    }

    // Only a query knows the columns of plain views, system tables, dead letters, late rows and changes.
    bool describe(sql::TableShape& shape) {
        const std::string table = shape.name.starts_with("sys.") ? "sys." + sql::quoted_if_needed(shape.name.substr(4))
                                                                 : sql::quoted_name(shape.name);
        Status listed = run_query_("DESCRIBE SELECT * FROM " + table,
                                   [&shape](const Row& row) { shape.columns.emplace_back(row[0].text, row[1].text); });
        if (!listed) {
            if (listed.error().code != Errc::not_found) described_ = std::move(listed);
            return false;
        }
        if (shape.name.ends_with(apply::changes_suffix)) {
            const sql::TableShape hidden = sql::stream_shape(shape.name, {});
            shape.columns.insert(shape.columns.end(), hidden.columns.begin(), hidden.columns.end());
            shape.hidden = hidden.hidden;
        }
        return true;
    }

    // Null: the name is an alias or a word such as TRUE, or its table is not known.
    const sql::ColumnRead* read_of(const syntax::Expr& name) const {
        const auto read = std::ranges::lower_bound(reads_, tree_.begin(name.span), {}, start_of);
        return read != reads_.end() && read->name.to <= tree_.end(name.span) ? &*read : nullptr;
    }

    Status check_is_inner(const syntax::SelectedName& selected) const {
        const sql::ColumnRead* read = read_of(*selected.name);
        if (read == nullptr || !read->is_sure) return {};
        const auto has_it = [read](const syntax::Table* table) {
            return same_text(table->qualifier(), read->qualifier) &&
                   (read->table.empty() || same_text(table->name, read->table));
        };
        if (std::ranges::any_of(syntax::tables_of(selected.select->from), has_it)) return {};
        return with_reason(
            Reason::ambiguous_column,
            {Errc::invalid_argument, syntax::outer_name_text(selected.name->path[0].text, read->qualifier)});
    }

    // `id = p.id` may compare p.id with itself.
    Status check_sides_differ(const syntax::Expr& left, const syntax::Expr& right) const {
        const sql::ColumnRead *a = read_of(left), *b = read_of(right);
        if (a == nullptr || b == nullptr || a->qualifier != b->qualifier || a->column != b->column ||
            a->member != b->member)
            return {};
        return check_hides_no_member(*a, "compares a column with itself");
    }

    // `USING p WHERE id = 'a'` may test only p.id, and one such row of p then matches every event.
    Status check_reads_target() const {
        const auto is_of_target = [this](const sql::ColumnRead& read) {
            return same_text(read.qualifier, searched_.joined_target);
        };
        if (std::ranges::any_of(reads_, is_of_target)) return {};
        for (const sql::ColumnRead& read : reads_)
            TRY(check_hides_no_member(read, concat("reads no column of ", searched_.joined_target)));
        return {};
    }

    // A column hides another relation's member of the same name. `symptom` says why that member was probably meant.
    Status check_hides_no_member(const sql::ColumnRead& read, std::string_view symptom) const {
        for (const auto& entry : shapes_) {
            const std::string& name = entry.first;
            const record::StreamPtr other = visible_.source(name);
            if (other == nullptr || name == read.table || other->schema.column(read.column) >= 0) continue;
            const int payload = other->schema.column("payload");
            if (payload < 0 ||
                other->schema.columns[static_cast<std::size_t>(payload)].type != record::ColumnType::json)
                continue;
            const sql::ColumnRead events{.table = name, .qualifier = name, .column = "payload"};
            // The translation from PostgreSQL's dialect renames the columns of a subquery.
            const bool is_name_known = !read.table.empty();
            if (is_name_known && !TRY(has_member(events, read.column))) continue;
            return with_reason(
                Reason::ambiguous_column,
                make_error(Errc::invalid_argument, "the condition ", symptom, ", so every row could match. ",
                           "Nothing was changed. For a member of ", name, ", write ", sql::quoted_if_needed(name),
                           ".payload ->> ", sql::quote_string(is_name_known ? read.column : "...")));
        }
        return {};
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
        const bool is_risky = may_match_by_absence(searched_.condition, written);
        // The search warns of a bare member that the sample lacks, so most statements need no second scan.
        if ((is_bare && !is_risky && !searched_.has_warnings) || TRY(has_member(*read, member))) return {};
        const std::string meant = TRY(similar_name(*read, member));
        if (meant.empty() && !is_risky) return {};
        return with_reason(Reason::no_such_column,
                           make_error(Errc::invalid_argument, written, " is no column of ", read->table,
                                      ", and no event has that member",
                                      meant.empty() ? ", so the condition could match events because they lack it."
                                                    : "; did you mean " + meant + '?',
                                      " Nothing was changed. If the name is right, write ",
                                      sql::quoted_if_needed(read->column), " ->> ", sql::quote_string("$." + member)),
                           written);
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
    bool describes_ = false;  // relations outside of the catalog are worth a query each
    Status described_;        // the last failure of such a query
    std::map<std::string, sql::TableShape> shapes_;
    std::vector<sql::ColumnRead> reads_;                     // in the order of the text
    std::set<std::pair<std::string, std::string>> checked_;  // a table, and a member as it is written
};

}  // namespace

Status guard_deletion(const SearchedCondition& searched, const catalog::CatalogSnapshot& visible,
                      const RunQuery& run_query) {
    const auto parsed = TRY(syntax::read_query(searched.query, syntax::Grammar::weir));
    return DeleteGuard(searched, visible, run_query, parsed.tree).check();
}

}  // namespace weir::statement
