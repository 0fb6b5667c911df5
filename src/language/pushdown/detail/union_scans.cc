#include "pushdown/detail/union_scans.h"

#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "pushdown/detail/comparands.h"
#include "pushdown/detail/merged_subqueries.h"
#include "pushdown/detail/pushed_statement.h"
#include "pushdown/detail/window_scans.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t unions_max = 8;          // in a statement; each parses it again
constexpr std::size_t union_streams_max = 64;  // their partitions must be numbered within a row's id

class UnionPlanner {
  public:
    UnionPlanner(const PushedStatement& statement, const SubqueryPlanner& subqueries, const syntax::Query& query,
                 UnionScans::Union& out)
        : statement_(statement), names_(statement.names), subqueries_(subqueries), query_(query), out_(out) {}

    // Returns the statement that reads the union.
    std::optional<std::string> plan() {
        const QueryNames::Scope& first = *names_.scope_of(*query_.selects[0]);
        for (const syntax::Item& item : first.select.items)
            std::ranges::move(first.from.names_of(statement_.tree, item), std::back_inserter(shown_));
        if (!find_operation() || !is_worth_it(first) || !sort_by_positions()) return std::nullopt;
        for (const syntax::Select* select : query_.selects)
            if (!add_branch(*select)) return std::nullopt;
        if (out_.stream.is_small) return std::nullopt;
        edits_.push_back(
            replacing(statement_.tree, {first.select.span.first, query_.selects.back()->span.last}, reading()));
        keep_names(statement_.tree, edits_);
        std::erase_if(edits_, [&](const Edit& edit) {  // the last item may end where the SELECTs do
            return edit.order == Edit::Order::names && edit.from > statement_.tree.begin(first.select.span) &&
                   edit.from <= statement_.tree.end(query_.selects.back()->span);
        });
        return apply_edits(statement_.sql, 0, statement_.sql.size(), edits_).sql;
    }

  private:
    using Operation = syntax::Compound;

    bool find_operation() {
        operation_ = query_.selects.back()->compound;
        const auto fits = [this](const syntax::Select* select) {
            return select->compound == Operation::none || select->compound == operation_ ||
                   (select->compound == Operation::union_all && operation_ == Operation::union_distinct);
        };
        return std::ranges::all_of(query_.selects, fits) &&
               (operation_ != Operation::intersect || query_.selects.size() == 2);
    }
    bool has_sides() const { return operation_ == Operation::except || operation_ == Operation::intersect; }

    // Whether a scan can do more than to pass all rows on.
    bool is_worth_it(const QueryNames::Scope& first) const {
        if (operation_ != Operation::union_all || !query_.order_by.empty()) return true;
        for (const QueryNames::Scope* scope = first.reader; scope != nullptr; scope = scope->reader)
            if (works_on_rows(*scope)) return true;
        return false;
    }

    bool sort_by_positions() {
        for (const syntax::Sort& sort : query_.order_by) {
            const syntax::Expr& term = sort.value->bare();
            if (term.kind == syntax::Kind::number) continue;
            const auto is_it = [&term](const std::string& name) { return same_word(name, term.path[0].text); };
            if (term.path.size() != 1 || std::ranges::count_if(shown_, is_it) != 1) return false;
            const auto place = std::ranges::find_if(shown_, is_it) - shown_.begin();
            edits_.push_back(replacing(statement_.tree, term.span, std::to_string(place + 1)));
        }
        return true;
    }

    bool add_branch(const syntax::Select& written) {
        const std::optional<ScannedSelect> select = ScannedSelect::of(query_, written);
        if (!select || written.from.size() > 1 || !written.group_by.empty() || written.having != nullptr ||
            (written.is_distinct && operation_ == Operation::union_all) || names_.output_of(written, shown_.size()))
            return false;
        const std::optional<TableShape>& read = names_.source_of(written.from[0]).shape;
        const std::optional<std::int64_t> rows = read ? statement_.catalog.stored_rows(read->name) : std::nullopt;
        if (!read || !rows) return false;
        const PushdownCatalog::Stream stream =
            statement_.catalog.stream_or_table(read->name)
                .value_or(PushdownCatalog::Stream{.rows = *rows, .key = {}, .is_small = true, .is_table = true});
        const std::vector<std::string> finders = finders_of(*read, stream);
        PushedScan& scan = out_.branches.emplace_back();
        scan.name = concat(out_.shape.name, " branch");
        scan.stream = read->name;
        scan.reads_table = stream.is_table;
        scan.columns = read->columns.size();
        ScanTerms terms(statement_.scanned(*select, written.from[0], *read), statement_.catalog, scan);
        for (const ScanNode test : conjuncts(written.where)) {
            if (!terms[test].is_own || (!stream.is_table && finds_events(terms, test, *read, finders))) return false;
            terms.add_condition(test);
        }
        for (std::size_t place = 0; place < shown_.size(); ++place) {
            const std::optional<QueryNames::Output> item = names_.output_of(written, place);
            if (!item || !add_column(*item, place)) return false;
            if (item->column == nullptr && !terms.is_term(item->value)) return false;
            const std::size_t column = item->column == nullptr ? PushedScan::none : names_.place_of(*item->column);
            // The reader would lose the look-ups by these two, and cannot take members of the third.
            if (item->column != nullptr && (item->column->name == "_offset" || item->column->name == "_headers"))
                return false;
            if (item->column != nullptr && find_named(finders, item->column->name))
                out_.stream.key.push_back(static_cast<int>(place));
            scan.outputs.push_back(
                {.term = item->column != nullptr ? terms.column_term(column) : terms.term(item->value),
                 .name = out_.shape.columns[place].first});
        }
        if (has_sides()) add_side(scan);
        scan.shown_outputs = scan.outputs.size();
        out_.stream.rows += stream.rows;
        out_.stream.is_table = out_.stream.is_table || stream.is_table;
        out_.stream.is_small = stream.is_small && (out_.branches.size() == 1 || out_.stream.is_small);
        return true;
    }

    // False: SQLite may convert the values of this branch.
    bool add_column(const QueryNames::Output& item, std::size_t place) {
        const std::optional<Comparand> own = Comparand::of(subqueries_, names_, item);
        if (!own) return false;
        if (place == columns_.size()) {
            columns_.push_back(*own);
            out_.shape.columns.emplace_back(concat(pushed_prefix, "column ", place),
                                            own->affinity.kind == Affinity::Kind::stored ? own->affinity.type : "");
        }
        using Holds = Comparand::Holds;
        const Comparand& first = columns_[place];
        if (first.affinity == own->affinity) return true;
        // In an expression, the last branch gives the affinity.
        if (&query_ != &statement_.root && names_.scope_of(*query_.selects[0])->reader == nullptr) return false;
        if (first.affinity == Affinity()) return true;
        return first.holds != Holds::anything && (own->holds == first.holds || own->holds == Holds::null);
    }

    void add_side(PushedScan& scan) {
        const bool is_first = out_.branches.size() == 1;
        if (is_first) out_.shape.columns.emplace_back(concat(pushed_prefix, "is later"), "");
        scan.outputs.push_back({.term = scan.terms.size(), .name = out_.shape.columns.back().first});
        scan.terms.push_back({PushedScan::Term::Kind::other, is_first ? "0" : "1"});
    }

    std::string reading() const {
        std::vector<std::string> items, places;
        for (std::size_t place = 0; place < shown_.size(); ++place) {
            items.push_back(concat(columns_[place].affinity.given_to(quoted_name(out_.shape.columns[place].first)),
                                   " AS ", quoted_name(shown_[place])));
            places.push_back(std::to_string(place + 1));
        }
        std::string sql = concat("SELECT ", join_with(items, ", "), " FROM ", quoted_name(out_.shape.name));
        if (operation_ != Operation::union_all) append_all(sql, " GROUP BY ", join_with(places, ", "));
        if (!has_sides()) return sql;
        const std::string is_later = quoted_name(out_.shape.columns.back().first);
        return operation_ == Operation::except ? concat(sql, " HAVING sum(", is_later, ") = 0")
                                               : concat(sql, " HAVING sum(", is_later, ") BETWEEN 1 AND count(*) - 1");
    }

    const PushedStatement& statement_;
    const QueryNames& names_;
    const SubqueryPlanner& subqueries_;
    const syntax::Query& query_;
    UnionScans::Union& out_;
    Operation operation_ = Operation::none;
    std::vector<std::string> shown_;  // the names of the result
    std::vector<Comparand> columns_;  // of the first branch
    std::vector<Edit> edits_;
};

}  // namespace

UnionScans::UnionScans(const PushdownCatalog& stored) : catalog_(stored) {
    catalog_.find = [this, &stored](std::string_view name) {
        const Union* found = named(name);
        return found != nullptr ? &found->shape : stored.find(name);
    };
    catalog_.stream = [this, &stored](const std::string& name) {
        const Union* found = named(name);
        return found != nullptr ? std::optional(found->stream) : stored.stream(name);
    };
    catalog_.stored_rows = [this, &stored](const std::string& name) {
        const Union* found = named(name);
        return found != nullptr ? std::optional(found->stream.rows) : stored.stored_rows(name);
    };
}

const UnionScans::Union* UnionScans::named(std::string_view name) const {
    const auto found = std::ranges::find_if(unions_, [name](const Union& each) { return each.shape.name == name; });
    return found == unions_.end() ? nullptr : &*found;
}

std::optional<std::string> UnionScans::take_next(const std::string& sql) {
    const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
    if (!parsed || unions_.size() == unions_max || is_too_long(parsed.value().tree)) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    if (tree.selects.size() == tree.queries.size()) return std::nullopt;
    const QueryNames names(tree, *parsed.value().root, catalog_.find);
    const PushedStatement statement{sql, tree, *parsed.value().root, catalog_, names};
    const SubqueryPlanner subqueries(statement);
    for (const syntax::Query& query : tree.queries) {
        if (query.selects.size() == 1 || !subqueries.may_take() || !names.is_closed(query)) continue;
        Union added;
        added.shape.name = concat(union_prefix, unions_.size());
        std::optional<std::string> changed = UnionPlanner(statement, subqueries, query, added).plan();
        for (const PushedScan& branch : added.branches) {
            const Union* inner = named(branch.stream);
            added.streams += inner != nullptr ? inner->streams : 1;
        }
        if (!changed || added.streams > union_streams_max) continue;
        unions_.push_back(std::move(added));
        return changed;
    }
    return std::nullopt;
}

// Recurses once for each source, and for each union within another.
void UnionScans::attach_branches(PushedScan& scan) const {
    const Union* read = named(scan.stream);
    if (read == nullptr) return;
    if (scan.source.empty()) scan.branches = read->branches;
    for (PushedScan& branch : scan.branches) {
        branch.name = concat(scan.name, " branch ", &branch - scan.branches.data());
        pass_members_on(scan, branch);
        attach_branches(branch);
    }
    for (PushedScan& source : scan.source)
        attach_branches(source);
    scan.stream = (scan.source.empty() ? scan.branches : scan.source)[0].stream;
}

}  // namespace weir::sql
