#include "sql/pushdown.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/scan_terms.h"
#include "sql/detail/scopes.h"
#include "sql/detail/select_tree.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t pushed_scans_max = 8;
constexpr std::size_t pushed_tokens_max = 4'000;  // planning takes quadratic time in places
constexpr std::size_t pushed_outputs_max = 200;
constexpr std::string_view pushed_prefix = "weir ";  // of the names that are made up here

struct PushedStatement {
    const std::string& sql;
    const Cursor& cursor;
    const Scopes& scopes;
    const PushdownCatalog& catalog;

    // Null: a subquery, a function, or a name of WITH.
    const TableShape* shape_of(const SelectTree::Table& table) const {
        const auto& names = scopes.table_names();
        const bool is_listed = std::ranges::any_of(names, [&](const Scopes::TableName& name) {
            return name.span.first == table.name.first && name.span.last == table.name.last;
        });
        if (!is_listed) return nullptr;
        const std::string name = token_value(cursor.token(table.name.first));
        // SQLite also sees a name of WITH before its definition.
        for (std::size_t i = 1; cursor.token(i).kind != TokenKind::end; ++i)
            if (cursor.token(i - 1).is(",") && same_word(token_value(cursor.token(i)), name) && defines_table(i + 1))
                return nullptr;
        return catalog.find(name);
    }

    bool defines_table(std::size_t behind_name) const {
        const std::size_t as = cursor.token(behind_name).is("(") ? scopes.closing(behind_name) + 1 : behind_name;
        if (!cursor.token(as).is_word("as")) return false;
        const Token& next = cursor.token(as + 1);
        return next.is("(") || next.is_word("not") || next.is_word("materialized");
    }

    ScannedTable scanned(const SelectTree& tree, const SelectTree::Table& table, const TableShape& shape) const {
        return {sql, cursor, tree, shape, table.alias.empty() ? shape.name : table.alias};
    }

    // Whether a subquery is known to read nothing of the SELECT around it.
    bool is_closed(TokenSpan query) const {
        std::size_t select = SIZE_MAX;
        for (std::size_t i = query.first; i < query.last; ++i) {
            const bool is_select = cursor.token(i).is_word("select");
            if (cursor.token(i).is_word("values") || (is_select && select != SIZE_MAX)) return false;
            if (is_select) select = i;
        }
        const auto tree = select == SIZE_MAX ? std::nullopt : parse_select(cursor, scopes, select);
        const TableShape* shape = tree && tree->tables.size() == 1 ? shape_of(tree->tables[0]) : nullptr;
        PushedScan unused;
        return tree && shape != nullptr &&
               !ScanTerms(scanned(*tree, tree->tables[0], *shape), catalog, unused).has_other_names();
    }
};

// Tries to read one table of a SELECT in one mode.
class ScanPlanner {
  public:
    ScanPlanner(const PushedStatement& statement, const SelectTree& tree, const SelectTree::Table& table,
                const TableShape& shape, PushedScan& scan)
        : statement_(statement),
          tree_(tree),
          table_(table),
          shape_(shape),
          scan_(scan),
          terms_(statement.scanned(tree, table, shape), statement.catalog, scan) {}

    // The edits of the statement. nullopt: not in this mode.
    std::optional<std::vector<Edit>> plan(const std::vector<int>& key, bool is_nested) {
        if ((terms_.has_other_names() && !scan_.is_joined) || is_look_up(key)) return std::nullopt;
        const std::string alias = table_.alias.empty() ? " AS " + quoted_name(shape_.name) : "";
        edit(table_.name, quoted_name(scan_.name) + alias);
        for (const std::size_t conjunct : conjuncts(tree_.where)) {
            if (!terms_[conjunct].is_own) {
                remaining_.push_back(conjunct);
                continue;
            }
            terms_.add_condition(conjunct);
            if (scan_.mode != Mode::groups) edits_.push_back(terms_.replace(conjunct, "1"));
        }
        const bool fits = scan_.mode == Mode::rows    ? plan_rows(is_nested)
                          : scan_.mode == Mode::parts ? plan_parts()
                                                      : plan_groups(is_nested);
        if (!fits || scan_.outputs.size() > pushed_outputs_max) return std::nullopt;
        return std::move(edits_);
    }

  private:
    using Mode = PushedScan::Mode;
    using Output = PushedScan::Output;
    using Kind = SelectTree::Node::Kind;
    static constexpr std::size_t none = SIZE_MAX;

    const SelectTree::Node& at(std::size_t node) const { return tree_.nodes[node]; }
    bool is_operation(std::size_t node, std::string_view name) const {
        return at(node).kind == Kind::operation && at(node).name == name;
    }
    bool has_node(Kind kind) const {
        return std::ranges::find(tree_.nodes, kind, &SelectTree::Node::kind) != tree_.nodes.end();
    }
    bool aggregates() const {
        for (std::size_t node = 0; node < tree_.nodes.size(); ++node)
            if (terms_[node].is_aggregate) return true;
        return !tree_.group_by.empty();
    }

    void edit(TokenSpan span, std::string text) {
        const Cursor& cursor = statement_.cursor;
        edits_.push_back({Edit::Order::opens, cursor.token(span.first).position, cursor.token(span.last - 1).end(),
                          std::move(text)});
    }

    std::vector<std::size_t> conjuncts(std::size_t condition) const {
        if (condition == none) return {};
        if (!is_operation(condition, "and")) return {condition};
        std::vector<std::size_t> all = conjuncts(at(condition).children[0]);
        for (const std::size_t right : conjuncts(at(condition).children[1]))
            all.push_back(right);
        return all;
    }

    // The stream's own table finds events by their id or their offset without a scan.
    bool is_look_up(const std::vector<int>& key) const {
        std::vector<std::size_t> conditions = tree_.joins, equated;
        conditions.push_back(tree_.where);
        for (const std::size_t condition : conditions) {
            for (const std::size_t test : conjuncts(condition)) {
                for (const std::size_t side : at(test).children) {
                    const std::size_t column = terms_[side].column;
                    if (column != none && shape_.columns[column].first == "_offset") return true;
                    if (is_operation(test, "=") || is_operation(test, "==") || is_operation(test, "in"))
                        equated.push_back(column);
                }
            }
        }
        return !key.empty() && std::ranges::all_of(key, [&](int column) {
            return std::ranges::find(equated, static_cast<std::size_t>(column)) != equated.end();
        });
    }

    // The item that a term of GROUP BY or ORDER BY means by its name or number, or else the term. none: unknown.
    std::size_t meant_by(std::size_t node) const {
        if (terms_[node].item != none) return tree_.items[terms_[node].item].node;
        if (at(node).kind != Kind::literal) return node;
        const std::string_view text = statement_.cursor.token(at(node).span.first).text;
        for (std::size_t i = 0; i < tree_.items.size() && tree_.items[i].node != none; ++i)
            if (text == std::to_string(i + 1)) return tree_.items[i].node;
        return none;
    }
    bool is_key(std::size_t node) const { return node != none && terms_.is_term(node) && terms_[node].has_input; }

    // The expressions that SQLite still evaluates.
    std::vector<std::size_t> left_to_sqlite() const {
        std::vector<std::size_t> nodes = remaining_;
        for (const SelectTree::Item& item : tree_.items)
            nodes.push_back(item.node);
        nodes.insert(nodes.end(), tree_.joins.begin(), tree_.joins.end());
        if (scan_.mode != Mode::groups) nodes.insert(nodes.end(), tree_.group_by.begin(), tree_.group_by.end());
        nodes.push_back(tree_.having);
        for (const SelectTree::Sort& sort : tree_.order_by)
            nodes.push_back(sort.node);
        std::erase(nodes, none);
        return nodes;
    }

    void replace_members(std::size_t node) {
        if (terms_[node].is_member)
            return edits_.push_back(terms_.replace(node, terms_.stand_in(node, terms_.member_name(node))));
        for (const std::size_t child : at(node).children)
            replace_members(child);
        if (at(node).filter != none) replace_members(at(node).filter);
    }

    // An aggregate of this SELECT's columns is its own, even inside a subquery: (SELECT max(s.n)) reads all rows of s.
    bool may_aggregate_in_subquery() const {
        const Cursor& cursor = statement_.cursor;
        for (const SelectTree::Node& node : tree_.nodes) {
            if (node.kind != Kind::query || statement_.is_closed(node.span)) continue;
            for (std::size_t i = node.span.first; i < node.span.last; ++i) {
                if (!cursor.token(i).is_name() || !cursor.token(i + 1).is("(")) continue;
                const std::string name = lower_ascii(token_value(cursor.token(i)));
                if (name == "min" || name == "max" || !statement_.catalog.is_deterministic_scalar(name)) return true;
            }
        }
        return false;
    }

    bool plan_rows(bool is_nested) {
        for (const std::size_t node : left_to_sqlite())
            replace_members(node);
        const bool reads_all = aggregates() || terms_.has_unknown_calls() || has_node(Kind::window);
        const std::size_t first_sort = tree_.order_by.empty() ? none : meant_by(tree_.order_by[0].node);
        if (!reads_all && !tree_.is_distinct && !scan_.is_joined && remaining_.empty() && is_key(first_sort) &&
            !may_aggregate_in_subquery() && tree_.limit != none && terms_.is_constant(tree_.limit) &&
            (tree_.offset == none || terms_.is_constant(tree_.offset)))
            scan_.top = {terms_.term(first_sort), tree_.order_by[0].is_descending, tree_.order_by[0].has_nulls_first,
                         terms_.text(tree_.limit), tree_.offset == none ? "0" : terms_.text(tree_.offset)};
        if (scan_.top || !scan_.conditions.empty()) return true;
        // Otherwise the log serves the first rows sooner, and look-ups from outside.
        return !scan_.is_joined && (reads_all || (!is_nested && !tree_.order_by.empty()));
    }

    bool can_group() const {
        for (const SelectTree::Node& node : tree_.nodes)
            if (node.kind == Kind::query && !statement_.is_closed(node.span)) return false;
        return !terms_.has_unknown_calls() &&
               std::ranges::find(tree_.items, none, &SelectTree::Item::node) == tree_.items.end();
    }

    // Registers the GROUP BY terms that the scan can compute. False: there are others too.
    bool add_grouped() {
        bool are_all = true;
        for (const std::size_t term : tree_.group_by) {
            // In a join, the name of an item may also be that of another table's column, which comes first.
            const std::size_t node = scan_.is_joined && terms_[term].item != none ? none : meant_by(term);
            are_all = are_all && is_key(node);
            if (is_key(node)) grouped_.push_back({terms_.text(node), key_name(node)});
        }
        return are_all;
    }

    bool has_bare_column(std::size_t node) {
        if (node == none || terms_[node].is_aggregate || is_grouped(node)) return false;
        return terms_[node].column != none ||
               std::ranges::any_of(at(node).children, [this](std::size_t child) { return has_bare_column(child); });
    }
    // Beside min() or max(), a column that is not grouped comes from the first row with that value. Parts do not know
    // which of them has that row.
    bool picks_a_row() {
        bool has_extreme = false, has_bare = has_bare_column(tree_.having);
        for (std::size_t node = 0; node < tree_.nodes.size(); ++node)
            has_extreme =
                has_extreme || (terms_[node].is_aggregate && (at(node).name == "min" || at(node).name == "max"));
        for (const SelectTree::Item& item : tree_.items)
            has_bare = has_bare || has_bare_column(item.node);
        for (const SelectTree::Sort& sort : tree_.order_by)
            has_bare = has_bare || has_bare_column(sort.node);
        return has_extreme && has_bare;
    }

    bool plan_parts() {
        const bool stops_early = tree_.limit != none && tree_.order_by.empty();
        if (!can_group() || (!aggregates() && (!tree_.is_distinct || stops_early || has_node(Kind::window))))
            return false;
        (void)add_grouped();
        if (picks_a_row()) return false;
        if (!std::ranges::all_of(left_to_sqlite(), [this](std::size_t node) { return rewrite(node); })) return false;
        // min() of an outer SELECT's column would be that SELECT's aggregate.
        if (terms_.has_other_names() && tree_.group_by.empty() && !has_partial_sums_) return false;
        if (scan_.outputs.empty()) (void)output({.kind = Output::Kind::count});
        return true;
    }

    bool plan_groups(bool is_nested) {
        if (!can_group() || !aggregates() || scan_.is_joined || tree_.is_compound || tree_.is_distinct ||
            !remaining_.empty() || has_node(Kind::window) || !add_grouped())
            return false;
        if (!std::ranges::all_of(left_to_sqlite(), [this](std::size_t node) { return rewrite(node); })) return false;
        if (tree_.from_end < tree_.group_end) edit({tree_.from_end, tree_.group_end}, "");
        if (tree_.having != none) edit({tree_.group_end, tree_.group_end + 1}, "WHERE");
        // SQLite gives groups in the order of their keys, which also decides ties. It takes the directions from ORDER
        // BY if that has as many terms.
        std::string end;
        for (std::size_t i = 0; i < grouped_.size(); ++i) {
            end += (i == 0 && tree_.order_by.empty() ? " ORDER BY " : ", ") + quoted_name(table_alias()) + "." +
                   quoted_name(grouped_[i].name);
            if (tree_.order_by.size() == grouped_.size() && tree_.order_by[i].is_descending) end += " DESC";
        }
        // An OFFSET keeps SQLite from merging the subquery into a join, which would scan again for each row.
        if (is_nested && tree_.limit == none) end += " LIMIT -1 OFFSET 0";
        const std::size_t position = statement_.cursor.token(tree_.order_end - 1).end();
        edits_.push_back({Edit::Order::closes_query, position, position, end});
        return !scan_.outputs.empty();
    }

    const std::string& table_alias() const { return table_.alias.empty() ? shape_.name : table_.alias; }

    // The name of such a column of the table.
    std::string output(Output wanted) {
        for (const Output& known : scan_.outputs) {
            Output named = wanted;
            named.name = known.name;
            if (named == known) return known.name;
        }
        if (wanted.name.empty()) wanted.name = scan_.name + " " + std::to_string(scan_.outputs.size());
        return scan_.outputs.emplace_back(std::move(wanted)).name;
    }
    std::string key_name(std::size_t node) {
        const std::size_t column = terms_[node].column;
        return output({.term = terms_.term(node), .name = column == none ? "" : shape_.columns[column].first});
    }

    bool is_grouped(std::size_t node) {
        return is_key(node) && std::ranges::find(grouped_, terms_.text(node), &Grouped::sql) != grouped_.end();
    }
    bool follows_from_grouped(std::size_t node) {
        if (!terms_[node].has_input || is_grouped(node)) return true;
        return terms_[node].column == none && !terms_[node].is_member &&
               std::ranges::all_of(at(node).children,
                                   [this](std::size_t child) { return follows_from_grouped(child); });
    }

    // Makes the expression read the table's outputs. False: it cannot.
    bool rewrite(std::size_t node) {
        if (terms_[node].is_aggregate) return rewrite_aggregate(node);
        if (is_key(node) && (is_grouped(node) || !follows_from_grouped(node))) {
            if (scan_.mode == Mode::groups && !is_grouped(node)) return false;
            const std::string name = key_name(node);
            if (terms_[node].column == none) edits_.push_back(terms_.replace(node, terms_.stand_in(node, name)));
            return true;
        }
        return rewrite_inside(node);
    }
    bool rewrite_inside(std::size_t node) {
        return std::ranges::all_of(at(node).children, [this](std::size_t child) { return rewrite(child); }) &&
               (at(node).filter == none || rewrite(at(node).filter));
    }

    // nullopt: the scan cannot compute it.
    std::optional<Output> output_of(std::size_t node) {
        static constexpr std::pair<std::string_view, Output::Kind> kinds[] = {
            {"count", Output::Kind::count},
            {"sum", Output::Kind::sum},
            {"total", Output::Kind::total},
            {"avg", Output::Kind::avg},
            {"min", Output::Kind::min},
            {"max", Output::Kind::max},
            {"median", Output::Kind::percentile_cont},
            {"percentile_cont", Output::Kind::percentile_cont},
            {"percentile_disc", Output::Kind::percentile_disc},
            {"approx_quantile", Output::Kind::approx_quantile}};
        const SelectTree::Node& call = at(node);
        Output out;
        for (const auto& [name, kind] : kinds)
            if (name == call.name) out.kind = kind;
        if (call.is_distinct && out.kind != Output::Kind::count) return std::nullopt;
        if (call.is_distinct) out.kind = Output::Kind::count_distinct;
        if (scan_.mode == Mode::parts && out.kind >= Output::Kind::count_distinct) return std::nullopt;
        if (call.filter != none && !terms_[call.filter].is_own) return std::nullopt;
        for (std::size_t i = 0; i < call.children.size(); ++i)
            if (!(i == 0 ? terms_.is_term(call.children[i]) : terms_.is_constant(call.children[i])))
                return std::nullopt;
        if (call.filter != none) out.filter = terms_.truth_term(call.filter);
        if (call.children.empty()) return out;
        const bool is_percentile = out.kind >= Output::Kind::percentile_cont;
        const bool takes_numbers = is_percentile || (out.kind >= Output::Kind::sum && out.kind <= Output::Kind::avg);
        out.term = takes_numbers ? terms_.number_term(call.children[0]) : terms_.term(call.children[0]);
        if (is_percentile) out.share = call.children.size() > 1 ? terms_.text(call.children[1]) : "0.5";
        out.is_descending = call.children.size() > 2;
        return out;
    }

    bool rewrite_aggregate(std::size_t node) {
        const SelectTree::Node& call = at(node);
        std::optional<Output> computed = output_of(node);
        if (!computed) {
            // These do not care how many rows a part stands for.
            const bool ignores_repeats = call.is_distinct || call.name == "min" || call.name == "max";
            return scan_.mode == Mode::parts && ignores_repeats && rewrite_inside(node);
        }
        const auto column = [&](Output::Kind kind) {
            computed->kind = kind;
            return quoted_name(output(*computed));
        };
        const Output::Kind kind = computed->kind;
        std::string text;
        if (scan_.mode == Mode::groups) {
            text = "coalesce(" + column(kind) + ", NULL)";
        } else if (kind == Output::Kind::count) {
            text = "coalesce(sum(" + column(kind) + "), 0)";
        } else if (kind == Output::Kind::avg) {
            text = "weir_avg(" + column(Output::Kind::total);
            text += ", " + column(Output::Kind::count) + ")";
        } else {
            text = (kind <= Output::Kind::total ? "weir_" : "") + call.name + "(" + column(kind) + ")";
        }
        edits_.push_back(terms_.replace(node, text));
        has_partial_sums_ = true;
        return true;
    }

    struct Grouped {
        std::string sql, name;
    };
    const PushedStatement& statement_;
    const SelectTree& tree_;
    const SelectTree::Table& table_;
    const TableShape& shape_;
    PushedScan& scan_;
    ScanTerms terms_;
    std::vector<std::size_t> remaining_;  // conjuncts of WHERE that SQLite keeps
    std::vector<Grouped> grouped_;
    bool has_partial_sums_ = false;
    std::vector<Edit> edits_;
};

void push_select_down(const PushedStatement& statement, std::size_t select, Pushdown& out, std::vector<Edit>& edits) {
    const std::optional<SelectTree> tree = parse_select(statement.cursor, statement.scopes, select);
    if (!tree || tree->tables.size() > 1 || tree->is_compound) out.keeps_order = false;
    if (!tree || out.scans.size() == pushed_scans_max) return;
    const SelectTree::Table* largest = nullptr;
    TableShape shape;
    PushdownCatalog::Stream stream;
    for (const SelectTree::Table& table : tree->tables) {
        const TableShape* found = table.is_optional ? nullptr : statement.shape_of(table);
        const auto candidate = found == nullptr ? std::nullopt : statement.catalog.stream(found->name);
        if (!candidate || (largest != nullptr && candidate->rows <= stream.rows)) continue;
        largest = &table;
        shape = *found;
        stream = *candidate;
    }
    if (largest == nullptr) return;
    using Mode = PushedScan::Mode;
    for (const Mode mode : {Mode::groups, Mode::parts, Mode::rows}) {
        PushedScan scan;
        scan.stream = shape.name;
        scan.name = std::string(pushed_prefix) + std::to_string(out.scans.size());
        scan.mode = mode;
        scan.is_joined = tree->tables.size() > 1;
        const bool is_nested = select > 0 && statement.cursor.token(select - 1).is("(");
        const auto planned = ScanPlanner(statement, *tree, *largest, shape, scan).plan(stream.key, is_nested);
        if (!planned) continue;
        edits.insert(edits.end(), planned->begin(), planned->end());
        return out.scans.push_back(std::move(scan));
    }
}

bool allows_pushdown(const std::vector<Token>& tokens) {
    // Functions that build JSON ask whether an argument came from a JSON function, which a column cannot tell them.
    constexpr auto json_readers =
        std::to_array<std::string_view>({"json_extract", "json_type", "json_valid", "json_array_length", "json_each"});
    std::size_t makers = 0, sources = 0;
    for (const Token& token : tokens) {
        const std::string name = token.is_name() ? lower_ascii(token_value(token)) : "";
        if (token.is_word("indexed") || token.is_word("explain") || name.starts_with(pushed_prefix)) return false;
        if (name == "rowid" || name == "_rowid_" || name == "oid") return false;
        if (name.starts_with("json") && std::ranges::find(json_readers, name) == json_readers.end()) ++makers;
        if (token.is("->") || name == "json_extract") ++sources;
    }
    return tokens.size() <= pushed_tokens_max && (makers == 0 || makers + sources == 1);
}

std::size_t number_of_parameter(const Token& token) {
    return token.text.starts_with('?') ? leading_number<std::size_t>(token.text.substr(1)) : 0;
}

// Gives each parameter the number that SQLite would, so that it can move.
std::vector<Edit> number_parameters(const std::vector<Token>& tokens) {
    std::vector<Edit> edits;
    std::map<std::string_view, std::size_t> named;
    std::size_t greatest = 0;
    for (const Token& token : tokens) {
        if (token.kind != TokenKind::parameter) continue;
        std::size_t number = number_of_parameter(token);
        if (number == 0) {
            number = token.text == "?" ? greatest + 1 : named.emplace(token.text, greatest + 1).first->second;
            edits.push_back({Edit::Order::opens, token.position, token.end(), "?" + std::to_string(number)});
        }
        greatest = std::max(greatest, number);
    }
    return edits;
}

}  // namespace

std::optional<Pushdown> push_down(const std::string& sql, const PushdownCatalog& catalog) {
    auto tokens = tokenize(sql);
    if (!tokens || !allows_pushdown(tokens.value())) return std::nullopt;
    std::vector<Edit> edits = number_parameters(tokens.value());
    const Cursor cursor(std::move(tokens).value());
    const auto scopes = Scopes::of_query(cursor, catalog.find);
    if (!scopes) return std::nullopt;
    const auto edited = [&] {
        keep_names(sql, cursor, scopes.value(), edits);
        return apply_edits(sql, 0, sql.size(), edits, nullptr);
    };
    if (!edits.empty()) return push_down(edited(), catalog);  // once: all parameters have numbers then
    Pushdown out;
    for (std::size_t i = 0; cursor.token(i).kind != TokenKind::end; ++i)
        if (cursor.token(i).is_word("select")) push_select_down({sql, cursor, scopes.value(), catalog}, i, out, edits);
    if (out.scans.empty()) return std::nullopt;
    out.sql = edited();
    return out;
}

std::size_t parameter_count(std::string_view sql) {
    std::size_t count = 0;
    for (Token token = next_token(sql, 0); token.kind != TokenKind::end; token = next_token(sql, token.end()))
        if (token.kind == TokenKind::parameter) count = std::max(count, number_of_parameter(token));
    return count;
}

}  // namespace weir::sql
