#include "pushdown/pushdown.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/number_text.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "pushdown/detail/any_order.h"
#include "pushdown/detail/grouped_subqueries.h"
#include "pushdown/detail/lookups.h"
#include "pushdown/detail/merged_subqueries.h"
#include "pushdown/detail/pushed_statement.h"
#include "pushdown/detail/scan_terms.h"
#include "pushdown/detail/union_scans.h"
#include "pushdown/detail/window_scans.h"
#include "syntax/parser.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t pushed_scans_max = 16;
constexpr std::size_t pushed_outputs_max = 200;
constexpr std::size_t pushed_tokens_max = 4'000;

// SQLite marks the result of a JSON function, and a function that builds JSON quotes the arguments without that mark.
// A column of a scan cannot carry it.
const types::Function* function_called_by(const syntax::Expr& node) {
    return node.kind == syntax::Kind::call ? types::find_function(node.text, node.args.size()) : nullptr;
}

bool reads_json_mark(const syntax::Expr& node, std::size_t argument) {
    const types::Function* function = function_called_by(node);
    return function != nullptr &&
           (function->parameters.at(argument) == types::Takes::json_value || node.text == "subtype");
}

bool makes_json_mark(const syntax::Expr& node) {
    const types::Function* function = function_called_by(node);
    return function != nullptr && function->kind == types::Kind::scalar && function->gives.type == types::Type::json;
}

// `is_marked` judges columns and subqueries.
bool may_have_json_mark(const syntax::Expr& value, const std::function<bool(const syntax::Expr&)>& is_marked) {
    bool may_have = false;
    walk(value, [&](const syntax::Expr& part) {
        const types::Function* function = function_called_by(part);
        const types::Type type = function == nullptr ? types::Type::any : function->gives.type;
        may_have = may_have || type == types::Type::json || part.is(syntax::Op::member) ||
                   part.is_call("json_extract") || part.is_call("weir_json_value") ||
                   ((part.kind == syntax::Kind::column || part.query != nullptr) && is_marked(part));
        return type == types::Type::any && !part.is(syntax::Op::member_value);
    });
    return may_have;
}

// Whether every mark that is read comes straight from a call, which ScanPlanner::rewrite_inside() leaves in its place.
bool keeps_json_marks(const syntax::Tree& tree, const syntax::Query& root) {
    const auto may_be_marked_item = [&](const syntax::Expr& name) {
        for (const syntax::Select& select : tree.selects) {
            const bool is_around = select.span.first <= name.token && name.token < select.span.last;
            if (!is_around && std::ranges::count(root.selects, &select) > 0 &&
                name.token < root.selects.back()->span.last)
                continue;
            for (const syntax::Item& item : select.items) {
                const bool is_named = item.alias && !name.path.empty() && same_word(*item.alias, name.path.back().text);
                if (item.value != nullptr && (is_named || !is_around) &&
                    may_have_json_mark(*item.value, [](const syntax::Expr&) { return false; }))
                    return true;
            }
        }
        return false;
    };
    for (const syntax::Expr& call : tree.exprs) {
        for (std::size_t i = 0; i < call.args.size(); ++i) {
            // A scan passes the values of json_group_object() through a subquery.
            const bool stays = makes_json_mark(call.args[i]->bare()) && !call.is_call("json_group_object");
            if (reads_json_mark(call, i) && !stays && may_have_json_mark(*call.args[i], may_be_marked_item))
                return false;
        }
    }
    return true;
}

bool unnests(const syntax::Tree& tree) {
    return std::ranges::any_of(tree.selects, [](const syntax::Select& select) {
        return select.from.size() > 1 && select.from[1].form == syntax::Table::Form::function;
    });
}

// json_each marks the elements that are objects or arrays. The PostgreSQL port quotes only those WHEN type = 'text'.
bool keeps_element_marks(const syntax::Tree& tree) {
    std::set<const syntax::Expr*> of_texts;
    for (const syntax::Expr& choice : tree.exprs) {
        for (std::size_t i = 1; choice.kind == syntax::Kind::choice && !choice.has_subject && i < choice.args.size();
             i += 2) {
            const syntax::Expr &test = choice.args[i - 1]->bare(), &then = choice.args[i]->bare();
            if (!test.is(syntax::Op::equal) || !then.is_call("json_quote") || then.args.size() != 1) continue;
            const syntax::Expr &type = test.args[0]->bare(), &word = test.args[1]->bare(), &cast = then.args[0]->bare();
            if (type.path.size() != 2 || type.path[1].text != "type" || word.kind != syntax::Kind::string ||
                word.text != "text" || cast.kind != syntax::Kind::cast)
                continue;
            const syntax::Expr& value = cast.args[0]->bare();
            if (value.path.size() == 2 && value.path[0].text == type.path[0].text) of_texts.insert(&then);
        }
    }
    for (const syntax::Expr& call : tree.exprs)
        for (std::size_t i = 0; i < call.args.size() && !of_texts.contains(&call); ++i)
            if (reads_json_mark(call, i) && !makes_json_mark(call.args[i]->bare()) &&
                may_have_json_mark(*call.args[i], [](const syntax::Expr&) { return true; }))
                return false;
    return true;
}

// A join finds a stream's rows by an expression if that is a column of its table. So `own = other` gets `AND other =
// key` behind it. The key is NUMERIC, so it equals whatever the expression equals, and more; the original decides.
struct JoinEquality {
    ScanNode test, other;
    std::string key;  // SQL
};

struct PlannedScans {
    std::vector<Edit> edits;
    std::vector<JoinEquality> equalities = {};
    std::map<const syntax::Table*, std::size_t> scans = {};
    std::map<std::size_t, LookupPlanner> lookups = {};  // by scan
};

// Tries to read one table of a SELECT in one mode.
class ScanPlanner {
  public:
    ScanPlanner(const PushedStatement& statement, const ScannedSelect& select, const syntax::Table& table,
                const TableShape& shape, PushedScan& scan, const JoinedColumns* joined = nullptr)
        : statement_(statement),
          select_(select),
          table_(table),
          shape_(shape),
          scan_(scan),
          terms_(statement.scanned(select, table, shape, joined), statement.catalog, scan) {}

    // Adds to `out`. False: not in this mode.
    bool plan(const std::vector<int>& key, bool is_nested, PlannedScans& out) {
        if (terms_.has_other_names() && !scan_.is_joined && scan_.mode != Mode::rows) return false;
        scan_.is_joined = scan_.is_joined || terms_.has_other_names();  // a correlated subquery
        const std::string alias = table_.alias ? "" : " AS " + quoted_name(shape_.name);
        edit(table_.span, quoted_name(scan_.name) + alias);
        const LookUp look_up = is_window_source(shape_) ? LookUp::no : look_up_of(key);
        if (look_up != LookUp::no && is_source(shape_)) return false;  // SQLite asks each branch
        if (look_up == LookUp::by_offset || (look_up == LookUp::by_key && !scan_.is_joined)) return false;
        if (look_up == LookUp::by_key) {
            scan_.finds_by_key = true;
            if (scan_.mode != Mode::rows) return false;
        } else {
            add_conditions();
            const bool fits = scan_.mode == Mode::rows    ? plan_rows(key, is_nested)
                              : scan_.mode == Mode::parts ? plan_parts()
                                                          : plan_groups(is_nested);
            if (!fits || scan_.outputs.size() > pushed_outputs_max || is_left_to_table(key, is_nested)) return false;
            for (const ScanNode test : restricting_)
                add_join_key(test, out.equalities);
        }
        out.edits.insert(out.edits.end(), edits_.begin(), edits_.end());
        return true;
    }

    // The same for the mode `groups`, with the other tables as lookups.
    bool plan(const LookupPlanner& lookups, const PushdownCatalog::Stream& stream, bool is_nested, PlannedScans& out) {
        const LookUp look_up = look_up_of(stream.key);
        const bool needs_few_events = lookups.has_conditions() || lookups.largest_rows() < stream.rows / 16;
        if (terms_.has_other_names() || look_up == LookUp::by_offset || (look_up == LookUp::by_key && needs_few_events))
            return false;
        edit({select_.select.from[0].span.first, select_.select.from_end},
             concat(quoted_name(scan_.name), " AS ", quoted_name(table_.alias.value_or(shape_.name))));
        if (!lookups.add_to(scan_, terms_, stream.rows) || !plan_groups(is_nested) ||
            scan_.outputs.size() > pushed_outputs_max || lookups.prefers_parts(scan_, stream.rows) ||
            is_left_to_table(stream.key, is_nested))
            return false;
        for (const syntax::Item& item : select_.select.items) {
            const JoinedColumn* column = terms_[scan_node(item.value)].joined;
            const std::size_t end = statement_.tree.end(item.span);
            if (column == nullptr || item.alias) continue;
            // ORDER BY would take this item for the one that has the name now.
            const auto has_name = [column](const syntax::Item& other) {
                return other.alias && same_word(*other.alias, column->name);
            };
            if (std::ranges::any_of(select_.select.items, has_name)) return false;
            edits_.push_back({Edit::Order::names, end, end, " AS " + quoted_name(column->name)});
        }
        out.edits.insert(out.edits.end(), edits_.begin(), edits_.end());
        return true;
    }

    // Returns, for EXPLAIN, why the scan cannot compute the groups. Call it after planning has fallen back to
    // Mode::rows. The result is empty if the SELECT has no groups, or the scan finds rows by key.
    std::string why_not_grouped() {
        if (!aggregates() || scan_.finds_by_key) return {};
        for (const ScanNode node : select_.nodes) {
            if (is_correlated(node)) return "a subquery reads the columns around it";
            if (node->over == nullptr && !terms_[node].is_aggregate && statement_.is_unstable_call(*node))
                return "the query calls a function that scans do not compute";
        }
        if (may_be_absent()) return "an outer join may put NULLs in their place";
        if (scan_.is_joined) return "an aggregate needs the joined rows one by one";
        return "a column is neither grouped nor in an aggregate, or an aggregate needs the rows one by one";
    }

  private:
    using Mode = PushedScan::Mode;
    using Output = PushedScan::Output;
    static constexpr std::size_t none = SIZE_MAX;

    bool has_window() const { return std::ranges::any_of(select_.nodes, &syntax::Expr::over); }
    bool aggregates() const {
        return !select_.group_by.empty() ||
               std::ranges::any_of(select_.nodes, [this](ScanNode node) { return terms_[node].is_aggregate; });
    }

    // Whether it is a subquery that SQLite runs for each row.
    bool is_correlated(ScanNode node) const {
        return node->query != nullptr && !terms_[node].is_member && !statement_.names.is_closed(*node->query);
    }

    void edit(TokenSpan span, std::string text) { edits_.push_back(replacing(statement_.tree, span, std::move(text))); }

    // Whether a join can give rows that have NULLs in the table's place.
    bool may_be_absent() const { return table_.join == syntax::Join::left || select_.has_right_join; }

    void add_conditions() {
        const auto add = [this](const syntax::Expr* condition, bool restricts) {
            for (const ScanNode conjunct : conjuncts(condition)) {
                if (!restricts || !terms_[conjunct].is_own) {
                    remaining_.push_back(conjunct);
                    if (restricts) restricting_.push_back(conjunct);
                    if (restricts) terms_.add_implied_condition(conjunct);
                    continue;
                }
                terms_.add_condition(conjunct);
                if (scan_.mode != Mode::groups) edits_.push_back(terms_.replace(conjunct, "1"));
            }
        };
        add(select_.select.where, !may_be_absent());
        for (const syntax::Table& table : select_.select.from) {
            const bool is_kept_anyway = table.join == syntax::Join::right || table.join == syntax::Join::full;
            add(table.on, &table == &table_ ? !is_kept_anyway : !may_be_absent() && table.join != syntax::Join::left);
            if (&table != &table_ || !is_kept_anyway) continue;
            for (const ScanNode conjunct : conjuncts(table.on))
                restricting_.push_back(conjunct);
        }
    }

    void add_join_key(ScanNode test, std::vector<JoinEquality>& equalities) {
        if (!test->is(syntax::Op::equal) || terms_[test].has_collation) return;
        const auto may_differ_next_time = [this](const syntax::Expr& part) {
            return part.query != nullptr || terms_[scan_node(&part)].item != none ||
                   (part.kind == syntax::Kind::call && !statement_.catalog.is_deterministic_scalar(part.text));
        };
        const std::vector<ScanNode> sides = operands_of(test);
        const ScanNode own = sides[is_key(sides[0]) ? 0 : 1], other = sides[is_key(sides[0]) ? 1 : 0];
        if (!is_key(own) || terms_[own].column != none || terms_[other].has_input || terms_[other].is_own ||
            contains(*other, may_differ_next_time))
            return;
        const std::string name = concat(scan_.name, " key ", scan_.outputs.size());
        scan_.join_keys.push_back(scan_.outputs.size());
        scan_.outputs.push_back({.term = terms_.term(own), .name = name});
        equalities.push_back({test, other, quoted_name(name)});
    }

    // Whether SQLite has the planned outputs of a table as soon. Plain aggregates without groups need no sort, and an
    // index gives it the first groups, or those that an outer SELECT asks for.
    bool is_left_to_table(const std::vector<int>& indexed, bool is_nested) const {
        if (!scan_.reads_table || is_source(shape_)) return false;
        if (!scan_.lookups.empty() && scan_.lookups[0].kind != PushedScan::Lookup::Kind::join) return false;
        const auto is_cheap = [](const Output& one) {
            return one.kind != Output::Kind::key && one.kind <= Output::Kind::max && one.distinct == none;
        };
        const auto is_indexed = [&](const Output& one) {
            return one.kind == Output::Kind::key && scan_.terms[one.term].kind == PushedScan::Term::Kind::input &&
                   std::ranges::count(indexed, static_cast<int>(scan_.terms[one.term].inputs[0])) > 0;
        };
        const bool may_need_few = is_nested || (select_.limit != nullptr && !scan_.top);
        return std::ranges::all_of(scan_.outputs, is_cheap) ||
               (may_need_few && std::ranges::any_of(scan_.outputs, is_indexed));
    }

    // The stream's own table finds events by their id or their offset without a scan.
    enum class LookUp : std::uint8_t { no, by_key, by_offset };
    LookUp look_up_of(const std::vector<int>& key) const {
        std::vector<ScanNode> conditions = {select_.select.where};
        std::vector<std::size_t> equated;
        for (const syntax::Table& table : select_.select.from) {
            if (table.join == syntax::Join::left && &table != &table_) continue;
            conditions.push_back(table.on);
            for (const std::string& name : table.using_columns)
                equated.push_back(column_named(name));
        }
        for (const ScanNode condition : conditions) {
            for (const ScanNode test : conjuncts(condition)) {
                const bool is_in = test->kind == syntax::Kind::in_list || test->kind == syntax::Kind::in_query;
                for (const ScanNode side : operands_of(test)) {
                    // A bare name counts also if the table shares it with another.
                    const std::size_t column =
                        side->path.size() == 1 ? column_named(side->path[0].text) : terms_[side].column;
                    if (column != none && shape_.columns[column].first == "_offset") return LookUp::by_offset;
                    if (test->is(syntax::Op::equal) || (is_in && !test->is_negated) ||
                        (scan_.reads_table && !terms_[test].is_own))
                        equated.push_back(column);
                }
            }
        }
        const auto is_equated = [&equated](int column) { return has_all(equated, {column}); };
        if (scan_.reads_table && std::ranges::any_of(key, is_equated)) return LookUp::by_key;
        return has_all(equated, key) || (table_.is_natural && !key.empty()) ? LookUp::by_key : LookUp::no;
    }
    static bool has_all(const std::vector<std::size_t>& columns, const std::vector<int>& key) {
        return !key.empty() && std::ranges::all_of(key, [&](int column) {
            return std::ranges::count(columns, static_cast<std::size_t>(column)) > 0;
        });
    }
    std::size_t column_named(const std::string& name) const {
        for (std::size_t column = 0; column < shape_.columns.size(); ++column)
            if (same_word(shape_.columns[column].first, name)) return column;
        return none;
    }

    // The item that a term of GROUP BY or ORDER BY means by its name or number, or else the term. nullptr: unknown.
    ScanNode meant_by(ScanNode node) const {
        if (terms_[node].item != none) return select_.items[terms_[node].item];
        if (node->kind != syntax::Kind::number) return node;
        for (std::size_t i = 0; i < select_.items.size() && select_.items[i] != nullptr; ++i)
            if (node->text == std::to_string(i + 1)) return select_.items[i];
        return nullptr;
    }
    bool is_key(ScanNode node) const { return node != nullptr && terms_.is_term(node) && terms_[node].has_input; }

    // The expressions that SQLite still evaluates.
    std::vector<ScanNode> left_to_sqlite() const {
        std::vector<ScanNode> nodes = remaining_;
        nodes.insert(nodes.end(), select_.items.begin(), select_.items.end());
        nodes.insert(nodes.end(), select_.arguments.begin(), select_.arguments.end());
        if (scan_.mode != Mode::groups) nodes.insert(nodes.end(), select_.group_by.begin(), select_.group_by.end());
        nodes.push_back(select_.having);
        nodes.insert(nodes.end(), select_.order_by.begin(), select_.order_by.end());
        std::erase(nodes, nullptr);
        return nodes;
    }

    void replace_members(ScanNode node) {
        if (terms_[node].is_member)
            return edits_.push_back(terms_.replace(node, terms_.stand_in(node, terms_.member_name(node))));
        for (const syntax::Expr* part : parts_of(*node))
            replace_members(scan_node(part));
    }

    // An aggregate of this SELECT's columns is its own, even inside a subquery: (SELECT max(s.n)) reads all rows of s.
    bool may_aggregate_in_subquery() const {
        for (const ScanNode node : select_.nodes) {
            if (!is_correlated(node)) continue;
            for (const syntax::Expr& call : statement_.tree.exprs) {
                if (call.kind != syntax::Kind::call || call.token < node->query->span.first ||
                    call.token >= node->query->span.last)
                    continue;
                if (call.text == "min" || call.text == "max" || !statement_.catalog.is_deterministic_scalar(call.text))
                    return true;
            }
        }
        return false;
    }

    PushedScan::Top top_of(std::size_t sorted, const syntax::Sort& sort, std::string limit) {
        return {sorted, sort.is_descending, sort.has_nulls_first.value_or(!sort.is_descending), std::move(limit),
                select_.offset == nullptr ? "0" : terms_.text(select_.offset)};
    }
    bool has_constant_limit() const {
        return select_.limit != nullptr && terms_.is_constant(select_.limit) &&
               (select_.offset == nullptr || terms_.is_constant(select_.offset));
    }

    void plan_top_groups() {
        const ScanNode sorted = select_.order_by.empty() ? nullptr : meant_by(select_.order_by[0]);
        if (sorted == nullptr || !terms_[sorted].is_aggregate || select_.having != nullptr || !has_constant_limit())
            return;
        const std::optional<Output> computed = terms_.aggregate(sorted, false);
        if (!computed || computed->kind == Output::Kind::function) return;
        const std::string name = output(*computed);
        const auto place = std::ranges::find(scan_.outputs, name, &Output::name) - scan_.outputs.begin();
        scan_.top = top_of(static_cast<std::size_t>(place), select_.query.order_by[0], terms_.text(select_.limit));
    }

    // ORDER BY with LIMIT, or the first rows of each group.
    void plan_top() {
        if (aggregates() || terms_.has_unknown_calls() || select_.select.is_distinct || scan_.is_joined ||
            !remaining_.empty() || may_aggregate_in_subquery())
            return;
        const ScanNode first_sort = select_.order_by.empty() ? nullptr : meant_by(select_.order_by[0]);
        if (!has_window() && is_key(first_sort) && has_constant_limit())
            scan_.top = top_of(terms_.term(first_sort), select_.query.order_by[0], terms_.text(select_.limit));
        if (auto first = first_rows_of(statement_.tree, select_, shape_, terms_)) scan_.top = std::move(first);
    }

    bool plan_rows(const std::vector<int>& key, bool is_nested) {
        plan_top();
        const bool reads_all = aggregates() || terms_.has_unknown_calls() || has_window() || is_source(shape_);
        const auto is_looked_up = [this](ScanNode node) { return statement_.looked_up.contains(node); };
        const bool may_get_keys = std::ranges::any_of(restricting_, &syntax::Expr::query) ||
                                  (select_.limit == nullptr && std::ranges::any_of(select_.nodes, is_looked_up));
        if (!scan_.top && scan_.conditions.empty() && !scan_.is_joined && !reads_all && !may_get_keys) {
            if (!is_nested && select_.order_by.empty()) return false;  // the log serves the first rows sooner
            // The SELECT around it may look events up.
            std::vector<std::size_t> shown;
            for (const ScanNode item : select_.items)
                if (item != nullptr && terms_[item].column != none) shown.push_back(terms_[item].column);
            if (is_nested && std::ranges::count(shown, column_named("_offset")) > 0) return false;
            scan_.finds_by_key =
                is_nested && !key.empty() && (std::ranges::count(select_.items, nullptr) > 0 || has_all(shown, key));
            if (scan_.finds_by_key) return true;
        }
        for (const ScanNode node : left_to_sqlite())
            replace_members(node);
        return true;
    }

    bool can_group() const {
        if (std::ranges::any_of(select_.nodes, [this](ScanNode node) { return is_correlated(node); })) return false;
        return !terms_.has_unknown_calls() && std::ranges::count(select_.items, nullptr) == 0;
    }

    // Registers the GROUP BY terms that the scan can compute. False: there are others too.
    bool add_grouped() {
        bool are_all = true;
        for (const ScanNode term : select_.group_by) {
            // In a join, the name of an item may also be that of another table's column, which comes first.
            const ScanNode node = scan_.is_joined && terms_[term].item != none ? nullptr : meant_by(term);
            are_all = are_all && is_key(node);
            if (!is_key(node)) continue;
            // The items read the member itself, so the scan gives that, and merges its spellings.
            const bool is_member_key = node->is_call("weir_group_key") && node->args.size() == 1;
            const ScanNode key = is_member_key ? scan_node(node->args[0]) : node;
            grouped_.push_back({terms_.text(key), key_name(key)});
            if (is_member_key) member_keys_.push_back(grouped_.back().name);
        }
        return are_all;
    }

    bool has_bare_column(ScanNode node) {
        if (node == nullptr || terms_[node].is_aggregate || is_grouped(node)) return false;
        return terms_[node].column != none ||
               std::ranges::any_of(operands_of(node), [this](ScanNode child) { return has_bare_column(child); });
    }
    // Beside min() or max(), a column that is not grouped comes from the first row with that value. Parts do not know
    // which of them has that row.
    bool picks_a_row() {
        const auto is_extreme = [this](ScanNode node) {
            return terms_[node].is_aggregate && (node->text == "min" || node->text == "max");
        };
        const auto has_bare = [this](ScanNode node) { return has_bare_column(node); };
        return std::ranges::any_of(select_.nodes, is_extreme) &&
               (has_bare(select_.having) || std::ranges::any_of(select_.items, has_bare) ||
                std::ranges::any_of(select_.order_by, has_bare));
    }

    bool plan_parts() {
        const bool stops_early = select_.limit != nullptr && select_.order_by.empty();
        if (!can_group() || (!aggregates() && (!select_.select.is_distinct || stops_early || has_window())))
            return false;
        if (may_be_absent() || std::ranges::any_of(select_.select.from, &syntax::Table::is_natural)) return false;
        for (const syntax::Table& table : select_.select.from)
            for (const std::string& name : table.using_columns)
                if (const std::size_t column = column_named(name); column != none)
                    (void)output({.term = terms_.column_term(column), .name = shape_.columns[column].first});
        (void)add_grouped();
        if (picks_a_row()) return false;
        if (!std::ranges::all_of(left_to_sqlite(), [this](ScanNode node) { return rewrite(node); })) return false;
        // min() of an outer SELECT's column would be that SELECT's aggregate.
        if (terms_.has_other_names() && select_.group_by.empty() && !has_partial_sums_) return false;
        if (scan_.outputs.empty()) (void)output({.kind = Output::Kind::count});
        return true;
    }

    // Whether the items hold no two values that are equal but look different, such as 1 and 1.0, or 0.0 and -0.0.
    bool has_canonical_items() const {
        return std::ranges::all_of(select_.items, [this](ScanNode item) {
            if (item->is_call("count") || item->is_call("weir_exact_sum")) return true;
            const bool keeps_type = terms_[item].is_aggregate && types::has_word("sum min max", item->text);
            const std::size_t column = terms_[keeps_type ? scan_node(item->args[0]) : item].column;
            return column != none && types::has_word("INTEGER TEXT TIMESTAMP BOOLEAN", shape_.columns[column].second);
        });
    }

    bool is_read_unordered() const {
        return is_read_in_any_order(statement_.tree, statement_.names, *statement_.names.source_of(table_).scope,
                                    has_canonical_items());
    }

    // The items are the keys of groups, which come in the order in which DISTINCT would give them.
    bool plan_distinct(bool is_nested) {
        const bool stops_early = select_.limit != nullptr && select_.order_by.empty();
        if (stops_early || !can_group()) return false;
        for (const ScanNode item : select_.items) {
            if (!is_key(item)) return false;
            grouped_.push_back({terms_.text(item), key_name(item)});
        }
        if (!std::ranges::all_of(left_to_sqlite(), [this](ScanNode node) { return rewrite(node); })) return false;
        const syntax::Select& select = select_.select;
        edit({select.span.first + 1, select.span.first + 2}, "");
        if (select.from_end < select.where_end) edit({select.from_end, select.where_end}, "");
        const bool stays_apart = is_nested && select_.limit == nullptr;
        scan_.keeps_first_order = !stays_apart || !is_read_unordered();
        const std::size_t end = statement_.tree.tokens[select_.query.order_end - 1].end();
        if (stays_apart) edits_.push_back({Edit::Order::closes_query, end, end, " LIMIT -1 OFFSET 0"});
        return true;
    }

    bool plan_groups(bool is_nested) {
        if (scan_.is_joined || !remaining_.empty() || has_window() || !select_.select.windows.empty()) return false;
        if (select_.select.is_distinct) return !aggregates() && !select_.is_compound && plan_distinct(is_nested);
        if (!can_group() || !aggregates() || !add_grouped()) return false;
        if (!std::ranges::all_of(left_to_sqlite(), [this](ScanNode node) { return rewrite(node); })) return false;
        if (!grouped_.empty()) plan_top_groups();
        for (Output& one : scan_.outputs)
            one.is_member_key = std::ranges::count(member_keys_, one.name) > 0;
        if (select_.select.from_end < select_.select.group_end)
            edit({select_.select.from_end, select_.select.group_end}, "");
        if (select_.having != nullptr) edit({select_.select.group_end, select_.select.group_end + 1}, "WHERE");
        // SQLite gives groups in the order of their keys, which also decides ties. It takes the directions from ORDER
        // BY if that has as many terms.
        // A subquery must not be merged into a join, which would scan again for each row. An OFFSET prevents that, but
        // makes SQLite sort in a B-tree, which is slow once it spills. GROUP BY does both, with a merge sort.
        // A SELECT of a UNION can only have the GROUP BY.
        const bool stays_apart = select_.is_compound || (is_nested && select_.limit == nullptr);
        const bool is_sorted = !stays_apart || select_.is_compound || !select_.order_by.empty() || !is_read_unordered();
        const bool regroups = is_sorted && stays_apart && select_.order_by.empty() && !grouped_.empty();
        const char* const clause = regroups ? " GROUP BY " : " ORDER BY ";
        std::string end;
        for (std::size_t i = 0; is_sorted && i < grouped_.size(); ++i) {
            const bool is_member = std::ranges::count(member_keys_, grouped_[i].name) > 0;
            end += concat(i == 0 && select_.order_by.empty() ? clause : ", ", is_member ? "weir_group_key(" : "",
                          quoted_name(table_.alias.value_or(shape_.name)), ".", quoted_name(grouped_[i].name),
                          is_member ? ")" : "");
            if (select_.order_by.size() == grouped_.size() && select_.query.order_by[i].is_descending) end += " DESC";
        }
        if (stays_apart && !regroups) end += select_.is_compound ? " GROUP BY NULL" : " LIMIT -1 OFFSET 0";
        const std::size_t last = select_.is_compound ? select_.select.span.last : select_.query.order_end;
        const std::size_t position = statement_.tree.tokens[last - 1].end();
        edits_.push_back({Edit::Order::closes_query, position, position, end});
        return !scan_.outputs.empty();
    }

    // The name of such a column of the table.
    std::string output(Output wanted) {
        for (const Output& known : scan_.outputs) {
            Output named = wanted;
            named.name = known.name;
            if (named == known) return known.name;
        }
        if (wanted.name.empty()) wanted.name = concat(scan_.name, " ", scan_.outputs.size());
        return scan_.outputs.emplace_back(std::move(wanted)).name;
    }
    std::string key_name(ScanNode node) {
        if (terms_[node].lookup != none) return output({.term = terms_.term(node), .name = terms_.member_name(node)});
        const std::size_t column = terms_[node].column;
        return output({.term = terms_.term(node), .name = column == none ? "" : shape_.columns[column].first});
    }

    bool is_grouped(ScanNode node) {
        return is_key(node) && std::ranges::find(grouped_, terms_.text(node), &Grouped::sql) != grouped_.end();
    }
    bool follows_from_grouped(ScanNode node) {
        if (!terms_[node].has_input || is_grouped(node)) return true;
        return terms_[node].column == none && !terms_[node].is_member &&
               std::ranges::all_of(operands_of(node), [this](ScanNode child) { return follows_from_grouped(child); });
    }

    // Makes the expression read the table's outputs. False: it cannot.
    bool rewrite(ScanNode node) {
        if (terms_[node].is_aggregate) return rewrite_aggregate(node);
        if (is_key(node) && (is_grouped(node) || !follows_from_grouped(node))) {
            if (scan_.mode == Mode::groups && !is_grouped(node)) return false;
            const std::string name = key_name(node);
            if (terms_[node].column == none) edits_.push_back(terms_.replace(node, terms_.stand_in(node, name)));
            // A column of a lookup may give its name to an item, which ORDER BY would prefer.
            else if (terms_[node].joined != nullptr)
                edit(node->span, concat(quoted_name(table_.alias.value_or(shape_.name)), ".", quoted_name(name)));
            return true;
        }
        return rewrite_inside(node);
    }
    bool rewrite_inside(ScanNode node) {
        const std::vector<ScanNode> sides = operands_of(node);
        for (std::size_t i = 0; i < sides.size(); ++i) {
            const bool stays = reads_json_mark(*node, i) && makes_json_mark(*sides[i]);
            if (!(stays ? rewrite_inside(sides[i]) : rewrite(sides[i]))) return false;
        }
        return node->filter == nullptr || rewrite(scan_node(node->filter));
    }

    bool rewrite_aggregate(ScanNode node) {
        const syntax::Expr& call = *node;
        std::optional<Output> computed = terms_.aggregate(node, scan_.mode == Mode::parts);
        if (!computed) {
            // These do not care how many rows a part stands for.
            const bool ignores_repeats = call.is_distinct || types::has_word("min max hll", call.text);
            return scan_.mode == Mode::parts && ignores_repeats && rewrite_inside(node);
        }
        const auto column = [&](Output::Kind kind) {
            computed->kind = kind;
            return quoted_name(output(*computed));
        };
        const Output::Kind kind = computed->kind;
        std::string text;
        if (call.text.starts_with("json_group_")) {
            const std::string ends = call.text.ends_with("array") ? "[]" : "{}";
            text = concat("('", ends.substr(0, 1), "' || coalesce(", column(kind), ", '') || '", ends.substr(1), "')");
        } else if (scan_.mode == Mode::groups) {
            text = "coalesce(" + column(kind) + ", NULL)";
        } else if (kind == Output::Kind::count) {
            text = "coalesce(sum(" + column(kind) + "), 0)";
        } else if (computed->is_exact) {
            text = "weir_exact_sum(" + column(Output::Kind::sum) + ")";
            if (kind == Output::Kind::avg)
                text = concat("weir_exact_divide(", text, ", weir_exact(sum(", column(Output::Kind::count), ")))");
        } else if (kind == Output::Kind::avg) {
            text = "weir_avg(" + column(Output::Kind::total);
            text += ", " + column(Output::Kind::count) + ")";
        } else {
            text = concat(kind <= Output::Kind::total ? "weir_" : "", call.text, "(", column(kind), ")");
        }
        edits_.push_back(terms_.replace(node, text));
        has_partial_sums_ = true;
        return true;
    }

    struct Grouped {
        std::string sql, name;
    };
    const PushedStatement& statement_;
    const ScannedSelect& select_;
    const syntax::Table& table_;
    const TableShape& shape_;
    PushedScan& scan_;
    ScanTerms terms_;
    std::vector<ScanNode> remaining_;    // conjuncts of WHERE and ON that SQLite keeps
    std::vector<ScanNode> restricting_;  // those of them that a row of the table must pass to be joined
    std::vector<Grouped> grouped_;
    std::vector<std::string> member_keys_;  // names of outputs
    bool has_partial_sums_ = false;
    std::vector<Edit> edits_;
};

struct PushedStream {
    const syntax::Table* table;
    TableShape shape;
    PushdownCatalog::Stream stream;
};

// Whether a scan would look up a correlated subquery of its WHERE, which SQLite is slow at.
bool filters_by_groups(const PushedStatement& statement, const syntax::Select& select) {
    return select.where != nullptr && contains(*select.where, [&statement](const syntax::Expr& part) {
               return statement.looked_up.contains(&part) && reads_groups(*part.query);
           });
}

// Returns the largest table or view of a SELECT that groups or looks groups up, if a scan can take its place.
std::optional<PushedStream> table_to_group(const PushedStatement& statement, const SubqueryPlanner& subqueries,
                                           const syntax::Select& select) {
    const auto has_aggregate = [&statement](ScanNode value) {
        return contains(*value, [&statement](const syntax::Expr& part) { return statement.is_unstable_call(part); });
    };
    if (!statement.catalog.table ||
        (select.group_by.empty() && !select.is_distinct && std::ranges::none_of(parts_of(select), has_aggregate) &&
         !filters_by_groups(statement, select)))
        return std::nullopt;
    std::optional<PushedStream> largest;
    for (const syntax::Table* table : tables_of(select.from)) {
        const std::optional<TableShape>& shape = statement.names.source_of(*table).shape;
        std::optional<PushdownCatalog::Stream> stored = shape ? statement.catalog.table(shape->name) : std::nullopt;
        if (stored && (!largest || stored->rows > largest->stream.rows)) largest = {table, *shape, std::move(*stored)};
    }
    return largest && subqueries.can_run_apart(*largest->table) ? largest : std::nullopt;
}

// The largest first. A table is among them only if no stream is large.
std::vector<PushedStream> streams_of(const PushedStatement& statement, const SubqueryPlanner& subqueries,
                                     const syntax::Select& select) {
    std::vector<PushedStream> streams;
    for (const syntax::Table* table : tables_of(select.from)) {
        const std::optional<TableShape>& shape = statement.names.source_of(*table).shape;
        if (!shape) continue;
        if (auto stream = statement.catalog.stream(shape->name)) streams.push_back({table, *shape, std::move(*stream)});
    }
    if (std::ranges::all_of(streams, [](const PushedStream& each) { return each.stream.is_small; }))
        if (std::optional<PushedStream> table = table_to_group(statement, subqueries, select))
            streams.push_back(std::move(*table));
    std::ranges::stable_sort(streams, std::greater(), [](const PushedStream& each) { return each.stream.rows; });
    return streams;
}

// Plans the whole join as one scan of its largest stream, if it can. The other streams get scans that the lookups read.
bool push_join_down(const PushedStatement& statement, const SubqueryPlanner& subqueries, const ScannedSelect& select,
                    Pushdown& out, PlannedScans& planned) {
    const std::vector<PushedStream> streams = streams_of(statement, subqueries, select.select);
    if (streams.empty() || streams[0].stream.is_small || out.scans.size() + streams.size() > pushed_scans_max)
        return false;
    const PushedStream& largest = streams[0];
    LookupPlanner lookups(statement, subqueries, select, *largest.table);
    if (!lookups.plan(largest.stream.rows)) return false;
    std::vector<PushedScan> scans;
    std::map<const syntax::Table*, std::size_t> numbers;
    for (const PushedStream& each : streams) {
        PushedScan scan;
        scan.stream = each.shape.name;
        scan.name = concat(pushed_prefix, out.scans.size() + scans.size());
        scan.is_joined = &each != &largest;
        scan.reads_table = each.stream.is_table;
        if (scan.is_joined) {
            PlannedScans own;
            if (each.stream.is_small ||
                !ScanPlanner(statement, select, *each.table, each.shape, scan).plan({}, true, own))
                continue;
            lookups.read_by_scan(*each.table, std::move(own.edits), !each.stream.key.empty());
        }
        numbers[each.table] = out.scans.size() + scans.size();
        scans.push_back(std::move(scan));
    }
    scans[0].mode = PushedScan::Mode::groups;
    if (!ScanPlanner(statement, select, *largest.table, largest.shape, scans[0], &lookups.joined())
             .plan(lookups, largest.stream, select.query.span.first > 0, planned))
        return false;
    planned.lookups.emplace(out.scans.size(), std::move(lookups));
    planned.scans.merge(numbers);
    std::ranges::move(scans, std::back_inserter(out.scans));
    return true;
}

void push_select_down(const PushedStatement& statement, const SubqueryPlanner& subqueries,
                      const QueryNames::Scope& scope, Pushdown& out, PlannedScans& planned) {
    const syntax::Query& query = scope.query;
    const syntax::Select& written = scope.select;
    using Mode = PushedScan::Mode;
    const std::optional<ScannedSelect> select = ScannedSelect::of(query, written);
    if (written.from.size() > (select ? 1U : 0U)) out.keeps_order = false;
    // The parts of a compound run one after the other, unless SQLite merges them for an ORDER BY.
    for (const QueryNames::Scope* above = &scope; query.selects.size() > 1 && above != nullptr; above = above->reader)
        if (!above->query.order_by.empty()) out.keeps_order = false;
    if (select && statement.catalog.allows_lookups && push_join_down(statement, subqueries, *select, out, planned))
        return;
    const bool is_nested = query.span.first > 0;
    bool may_group = true;  // only one table of a join can stand for several rows
    for (const PushedStream& each : streams_of(statement, subqueries, written)) {
        const auto joins_on_member = [](const syntax::Expr& part) { return part.is(syntax::Op::member_value); };
        const bool is_table = each.stream.is_table && !is_source(each.shape);  // SQLite reads its rows sooner
        const bool needs_key = !is_table && each.table->on != nullptr && contains(*each.table->on, joins_on_member);
        bool has_keys = false;
        for (const Mode mode : {Mode::groups, Mode::parts, Mode::rows}) {
            if (!select || out.scans.size() == pushed_scans_max || (each.stream.is_small && !needs_key)) break;
            if (mode == Mode::rows ? is_table && !filters_by_groups(statement, written) : !may_group) continue;
            PushedScan scan;
            scan.stream = each.shape.name;
            scan.name = concat(pushed_prefix, out.scans.size());
            scan.mode = mode;
            scan.is_joined = written.from.size() > 1;
            scan.reads_table = each.stream.is_table;
            ScanPlanner planner(statement, *select, *each.table, each.shape, scan);
            if (!planner.plan(each.stream.key, is_nested, planned)) continue;
            if (const std::string why = mode == Mode::rows && may_group ? planner.why_not_grouped() : ""; !why.empty())
                statement.catalog.note_slower(concat("the rows of ",
                                                     is_window_source(each.shape) ? "a window or an array"
                                                     : is_source(each.shape)      ? "a UNION"
                                                                                  : each.shape.name,
                                                     " are grouped after the scan, because ", why));
            has_keys = !scan.finds_by_key;
            if (scan.keeps_first_order) out.keeps_order = false;  // once its groups spill
            planned.scans[each.table] = out.scans.size();
            out.scans.push_back(std::move(scan));
            break;
        }
        may_group = may_group && each.table->join == syntax::Join::left;
        if (needs_key && !has_keys) out.misses_join_key = true;
    }
}

// After all other edits, because it copies text that the other tables' scans have changed.
void add_equalities(const PushedStatement& statement, PlannedScans& planned) {
    std::vector<Edit> added;
    for (const auto& [test, other, key] : planned.equalities) {
        const syntax::Tree& tree = statement.tree;
        const Placed value = apply_edits(statement.sql, tree.begin(other->span), tree.end(other->span), planned.edits);
        const std::size_t end = tree.end(test->span);
        // With the value's collation.
        added.push_back({Edit::Order::closes, end, end, concat(" AND (", value.sql, ") = ", key)});
    }
    planned.edits.insert(planned.edits.end(), added.begin(), added.end());
}

// SQLite would ask a table for all the columns in EXISTS (SELECT * ...).
void drop_unread_stars(const syntax::Tree& tree, std::vector<Edit>& edits) {
    for (const syntax::Expr& test : tree.exprs) {
        if (test.kind != syntax::Kind::exists || test.query->selects.size() > 1 || !test.query->order_by.empty())
            continue;
        const syntax::Select& select = *test.query->selects[0];
        for (const syntax::Item& item : select.items)
            if (item.value == nullptr && !select.is_distinct && select.group_by.empty())
                edits.push_back(replacing(tree, item.span, "1"));
    }
}

// Returns why the statement cannot be pushed down, or an empty string if its tokens do not prevent that.
std::string_view why_not_pushed(const syntax::Tree& tree) {
    for (const Token& token : tree.tokens) {
        const std::string name = token.is_name() ? lower_ascii(token_value(token)) : "";
        if (token.is_word("indexed")) return "it has NOT INDEXED";
        if (token.is_word("explain") || name.starts_with(pushed_prefix)) return "it has a name that scans reserve";
        if (name == "rowid" || name == "_rowid_" || name == "oid") return "it has the name rowid or oid";
    }
    return is_too_long(tree) ? "it is too long" : "";
}

// Keys are passed before lookups are read, so the conditions that
// need them come last. So does each later one that could fail, because they may guard it.
void postpone_looked_up(const PushedStatement& statement, PushedScan& scan) {
    if (scan.lookups.empty() || scan.lookups[0].kind == PushedScan::Lookup::Kind::join) return;
    const std::size_t columns = statement.catalog.find(scan.stream)->columns.size();
    const auto is_looked_up = [&](std::size_t input) {
        return input >= columns && scan.members[input - columns].lookup != PushedScan::none;
    };
    for (PushedScan::Condition& condition : std::exchange(scan.conditions, {})) {
        const PushedScan::Term& term = scan.terms[condition.term];
        const bool is_late = std::ranges::any_of(term.inputs, is_looked_up) ||
                             (condition.general != PushedScan::none &&
                              std::ranges::any_of(scan.terms[condition.general].inputs, is_looked_up)) ||
                             (!scan.joined_conditions.empty() && term.kind != PushedScan::Term::Kind::input);
        (is_late ? scan.joined_conditions : scan.conditions).push_back(std::move(condition));
    }
}

std::optional<Pushdown> plan_scans(const std::string& sql, const syntax::Tree& tree, const syntax::Query& root,
                                   const PushdownCatalog& catalog) {
    const QueryNames names(tree, root, catalog.find);
    PushedStatement statement{sql, tree, root, catalog, names};
    SubqueryPlanner subqueries(statement);
    if (!subqueries.take_groups()) return std::nullopt;
    statement.constants = subqueries.take_constants();
    statement.looked_up = subqueries.find_looked_up();
    subqueries.take_joined();
    std::map<std::size_t, const QueryNames::Scope*> in_text_order;
    for (const QueryNames::Scope& scope : names.scopes())
        if (scope.select.rows.empty()) in_text_order[scope.select.span.first] = &scope;
    Pushdown out;
    PlannedScans planned;
    for (const auto& [first, scope] : in_text_order)
        push_select_down(statement, subqueries, *scope, out, planned);
    for (const QueryNames::Scope& scope : names.scopes())
        for (const syntax::Table* table : scope.from.tables)
            if (const auto& shape = names.source_of(*table).shape;
                shape && is_source(*shape) && !planned.scans.contains(table))
                return std::nullopt;
    for (PushedScan& scan : out.scans)
        postpone_looked_up(statement, scan);
    if (!out.scans.empty()) plan_join_keys(statement, planned.scans, subqueries, out);
    drop_unread_stars(tree, planned.edits);
    add_equalities(statement, planned);
    out.subqueries = subqueries.finish(planned.edits);
    for (const auto& [scan, lookups] : planned.lookups)
        lookups.finish(out.scans[scan], planned.edits);
    for (PushedScan& scan : out.scans) {
        for (const auto& [node, subquery] : statement.looked_up)
            for (PushedScan::Lookup& lookup : scan.lookups)
                if (lookup.kind != PushedScan::Lookup::Kind::join && lookup.name == subquery.name)
                    lookup.sql = subqueries.statement_of(*subquery.rows, planned.edits);
        out.has_lookups = out.has_lookups || !scan.lookups.empty();
    }
    // Which index SQLite reads depends on the columns that it is asked for.
    if (std::ranges::any_of(out.scans, &PushedScan::reads_table)) out.keeps_order = false;
    if (out.scans.empty() && out.subqueries.empty()) return std::nullopt;
    out.sql = apply_edits(sql, 0, sql.size(), planned.edits).sql;
    return out;
}

// nullopt: there are no sources, or no scan can read one of them.
std::optional<Pushdown> plan_with_sources(const WindowScans& windows, const PushdownCatalog& catalog) {
    if (windows.sources.empty()) return std::nullopt;
    const auto parsed = syntax::read_query(windows.sql, syntax::Grammar::sqlite);
    if (!parsed || is_too_long(parsed.value().tree)) return std::nullopt;
    std::optional<Pushdown> out =
        plan_scans(windows.sql, parsed.value().tree, *parsed.value().root, windows.catalog(catalog));
    if (!out) return std::nullopt;
    for (const WindowScans::Source& source : windows.sources) {
        const auto reader = std::ranges::find(out->scans, source.shape.name, &PushedScan::stream);
        if (reader == out->scans.end()) return std::nullopt;
        attach_source(*reader, source.scan);
    }
    move_keys_to_streams(*out);
    return out;
}

std::optional<Pushdown> plan_statement(const std::string& sql, const syntax::Tree& tree, const syntax::Query& root,
                                       const PushdownCatalog& catalog) {
    // The columns of a source have no collations.
    if (!tree.windows.empty() && std::ranges::count(tree.exprs, syntax::Kind::collate, &syntax::Expr::kind) == 0)
        if (std::optional<Pushdown> out = plan_with_sources(plan_window_scans(sql, catalog), catalog)) return out;
    if (unnests(tree) && keeps_element_marks(tree))
        if (std::optional<Pushdown> out = plan_with_sources(plan_array_scans(sql, catalog), catalog)) return out;
    return plan_scans(sql, tree, root, catalog);
}

std::optional<Pushdown> plan_reshaped(const std::string& sql, const PushdownCatalog& catalog) {
    const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
    if (!parsed || !keeps_json_marks(parsed.value().tree, *parsed.value().root)) return std::nullopt;
    std::optional<Pushdown> out = plan_statement(sql, parsed.value().tree, *parsed.value().root, catalog);
    if (out) out->is_merged = true;
    return out;
}

// Each step may let more subqueries be merged. If the last statement has no plan, earlier ones are tried.
std::optional<Pushdown> plan_merged(const std::string& original, const PushdownCatalog& stored) {
    UnionScans unions(stored);
    const PushdownCatalog& catalog = unions.catalog();
    std::vector<std::string> steps;
    if (std::optional<std::string> merged = merge_subqueries(original, catalog)) steps.push_back(std::move(*merged));
    const auto add = [&](const std::optional<std::string>& sql) {
        if (!sql) return false;
        if (catalog.notes != nullptr) catalog.notes->clear();
        steps.push_back(merge_subqueries(*sql, catalog).value_or(*sql));
        return true;
    };
    (void)add(group_subqueries(steps.empty() ? original : steps.back(), catalog));
    while (add(unions.take_next(steps.empty() ? original : steps.back()))) {
    }  // it takes only a few
    for (; !steps.empty(); steps.pop_back()) {
        std::optional<Pushdown> out = plan_reshaped(steps.back(), catalog);
        if (!out) continue;
        for (PushedScan& scan : out->scans)
            unions.attach_branches(scan);
        return out;
    }
    return std::nullopt;
}

}  // namespace

bool is_too_long(const syntax::Tree& tree) {
    std::size_t tokens = tree.tokens.size();
    for (const syntax::Expr& list : tree.exprs)
        for (std::size_t i = 1; list.kind == syntax::Kind::in_list && i < list.args.size(); ++i)
            if (list.args[i]->span.last == list.args[i]->span.first + 1 && list.args[i]->kind != syntax::Kind::column)
                tokens -= 2;
    return tokens > pushed_tokens_max;
}

std::vector<const PushedScan*> PushedScan::with_those_below() const {
    std::vector<const PushedScan*> all = {this};
    for (std::size_t i = 0; i < all.size(); ++i)
        for (const std::vector<PushedScan>* below : {&all[i]->source, &all[i]->branches})
            for (const PushedScan& scan : *below)
                all.push_back(&scan);
    return all;
}

std::optional<PushdownCatalog::Stream> PushdownCatalog::stream_or_table(const std::string& name) const {
    const std::optional<Stream> found = stream(name);
    return found || !table ? found : table(name);
}

void PushdownCatalog::note_slower(std::string_view what) const {
    std::string note = concat("slower: ", what);
    if (notes != nullptr && std::ranges::count(*notes, note) == 0) notes->push_back(std::move(note));
}

std::optional<Pushdown> push_down(const std::string& sql, const PushdownCatalog& catalog) {
    const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
    if (!parsed) return std::nullopt;
    const auto refuse = [&catalog](std::string_view why) {
        catalog.note_slower(concat("the query does not use the fast scan, because ", why));
        return std::nullopt;
    };
    if (const std::string_view why = why_not_pushed(parsed.value().tree); !why.empty()) return refuse(why);
    const syntax::Tree& tree = parsed.value().tree;
    if (std::vector<Edit> numbers = number_parameters(tree); !numbers.empty()) {
        keep_names(tree, numbers);
        return push_down(apply_edits(sql, 0, sql.size(), numbers).sql, catalog);  // once: all have numbers then
    }
    if (const std::optional<std::string> split = split_array_paths(sql, tree))
        return push_down(*split, catalog);  // once: no such path is left
    if (!keeps_json_marks(tree, *parsed.value().root)) return refuse("it builds JSON from a computed JSON value");
    if (catalog.allows_merging && tree.selects.size() > 1)
        if (std::optional<Pushdown> out = plan_merged(sql, catalog)) return out;
    return plan_statement(sql, tree, *parsed.value().root, catalog);
}

std::size_t parameter_count(std::string_view sql) {
    std::size_t count = 0;
    for (const Token& token : parameters_in(sql))
        if (token.text.starts_with('?')) count = std::max(count, leading_number<std::size_t>(token.text.substr(1)));
    return count;
}

}  // namespace weir::sql
