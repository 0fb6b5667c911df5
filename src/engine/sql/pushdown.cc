#include "sql/pushdown.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "sql/detail/edits.h"
#include "sql/detail/scan_terms.h"
#include "sql/tokens.h"
#include "syntax/parser.h"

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
    const syntax::Tree& tree;
    const PushdownCatalog& catalog;

    // Null: a subquery, a function, or a name that a WITH anywhere defines.
    const TableShape* shape_of(const syntax::Table& table) const {
        if (table.form != syntax::Table::Form::name || table.span.last != table.span.first + 1) return nullptr;
        for (const syntax::Query& query : tree.queries)
            for (const syntax::CommonTable& common : query.with)
                if (same_word(common.name, table.name)) return nullptr;
        return catalog.find(table.name);
    }

    ScannedTable scanned(const ScannedSelect& select, const syntax::Table& table, const TableShape& shape) const {
        return {sql, tree, select, shape, table.alias.value_or(shape.name)};
    }

    // Whether a subquery is known to read nothing of the SELECT around it.
    bool is_closed(const syntax::Query& query) const {
        const auto select = ScannedSelect::of(query, *query.selects[0]);
        if (!select || select->is_compound || !query.with.empty() || select->select.from.size() != 1 ||
            std::ranges::any_of(select->nodes, &syntax::Expr::query))
            return false;
        const syntax::Table& table = select->select.from[0];
        const TableShape* shape = shape_of(table);
        PushedScan unused;
        return shape != nullptr && !ScanTerms(scanned(*select, table, *shape), catalog, unused).has_other_names();
    }
};

// Tries to read one table of a SELECT in one mode.
class ScanPlanner {
  public:
    ScanPlanner(const PushedStatement& statement, const ScannedSelect& select, const syntax::Table& table,
                const TableShape& shape, PushedScan& scan)
        : statement_(statement),
          select_(select),
          table_(table),
          shape_(shape),
          scan_(scan),
          terms_(statement.scanned(select, table, shape), statement.catalog, scan) {}

    // The edits of the statement. nullopt: not in this mode.
    std::optional<std::vector<Edit>> plan(const std::vector<int>& key, bool is_nested) {
        if ((terms_.has_other_names() && !scan_.is_joined) || is_look_up(key)) return std::nullopt;
        const std::string alias = table_.alias ? "" : " AS " + quoted_name(shape_.name);
        edit(table_.span, quoted_name(scan_.name) + alias);
        for (const ScanNode conjunct : conjuncts(select_.select.where)) {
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
    static constexpr std::size_t none = SIZE_MAX;

    bool has_window() const { return std::ranges::any_of(select_.nodes, &syntax::Expr::over); }
    bool aggregates() const {
        return !select_.group_by.empty() ||
               std::ranges::any_of(select_.nodes, [this](ScanNode node) { return terms_[node].is_aggregate; });
    }

    void edit(TokenSpan span, std::string text) { edits_.push_back(replacing(statement_.tree, span, std::move(text))); }

    // The stream's own table finds events by their id or their offset without a scan.
    bool is_look_up(const std::vector<int>& key) const {
        std::vector<ScanNode> conditions = select_.joins;
        conditions.push_back(select_.select.where);
        std::vector<std::size_t> equated;
        for (const ScanNode condition : conditions) {
            for (const ScanNode test : conjuncts(condition)) {
                const bool is_in = test->kind == syntax::Kind::in_list || test->kind == syntax::Kind::in_query;
                for (const ScanNode side : operands_of(test)) {
                    const std::size_t column = terms_[side].column;
                    if (column != none && shape_.columns[column].first == "_offset") return true;
                    if (test->is(syntax::Op::equal) || (is_in && !test->is_negated)) equated.push_back(column);
                }
            }
        }
        return !key.empty() && std::ranges::all_of(key, [&](int column) {
            return std::ranges::find(equated, static_cast<std::size_t>(column)) != equated.end();
        });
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
        nodes.insert(nodes.end(), select_.joins.begin(), select_.joins.end());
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
            if (node->query == nullptr || statement_.is_closed(*node->query)) continue;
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

    bool plan_rows(bool is_nested) {
        for (const ScanNode node : left_to_sqlite())
            replace_members(node);
        const bool reads_all = aggregates() || terms_.has_unknown_calls() || has_window();
        const ScanNode first_sort = select_.order_by.empty() ? nullptr : meant_by(select_.order_by[0]);
        if (!reads_all && !select_.select.is_distinct && !scan_.is_joined && remaining_.empty() && is_key(first_sort) &&
            !may_aggregate_in_subquery() && select_.limit != nullptr && terms_.is_constant(select_.limit) &&
            (select_.offset == nullptr || terms_.is_constant(select_.offset))) {
            const syntax::Sort& sort = select_.query.order_by[0];
            scan_.top = {terms_.term(first_sort), sort.is_descending,
                         sort.has_nulls_first.value_or(!sort.is_descending), terms_.text(select_.limit),
                         select_.offset == nullptr ? "0" : terms_.text(select_.offset)};
        }
        if (scan_.top || !scan_.conditions.empty()) return true;
        // Otherwise the log serves the first rows sooner, and look-ups from outside.
        return !scan_.is_joined && (reads_all || (!is_nested && !select_.order_by.empty()));
    }

    bool can_group() const {
        for (const ScanNode node : select_.nodes)
            if (node->query != nullptr && !statement_.is_closed(*node->query)) return false;
        return !terms_.has_unknown_calls() && std::ranges::count(select_.items, nullptr) == 0;
    }

    // Registers the GROUP BY terms that the scan can compute. False: there are others too.
    bool add_grouped() {
        bool are_all = true;
        for (const ScanNode term : select_.group_by) {
            // In a join, the name of an item may also be that of another table's column, which comes first.
            const ScanNode node = scan_.is_joined && terms_[term].item != none ? nullptr : meant_by(term);
            are_all = are_all && is_key(node);
            if (is_key(node)) grouped_.push_back({terms_.text(node), key_name(node)});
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
        (void)add_grouped();
        if (picks_a_row()) return false;
        if (!std::ranges::all_of(left_to_sqlite(), [this](ScanNode node) { return rewrite(node); })) return false;
        // min() of an outer SELECT's column would be that SELECT's aggregate.
        if (terms_.has_other_names() && select_.group_by.empty() && !has_partial_sums_) return false;
        if (scan_.outputs.empty()) (void)output({.kind = Output::Kind::count});
        return true;
    }

    bool plan_groups(bool is_nested) {
        if (!can_group() || !aggregates() || scan_.is_joined || select_.is_compound || select_.select.is_distinct ||
            !remaining_.empty() || has_window() || !add_grouped())
            return false;
        if (!std::ranges::all_of(left_to_sqlite(), [this](ScanNode node) { return rewrite(node); })) return false;
        if (select_.select.from_end < select_.select.group_end)
            edit({select_.select.from_end, select_.select.group_end}, "");
        if (select_.having != nullptr) edit({select_.select.group_end, select_.select.group_end + 1}, "WHERE");
        // SQLite gives groups in the order of their keys, which also decides ties. It takes the directions from ORDER
        // BY if that has as many terms.
        std::string end;
        for (std::size_t i = 0; i < grouped_.size(); ++i) {
            end += (i == 0 && select_.order_by.empty() ? " ORDER BY " : ", ") + quoted_name(table_alias()) + "." +
                   quoted_name(grouped_[i].name);
            if (select_.order_by.size() == grouped_.size() && select_.query.order_by[i].is_descending) end += " DESC";
        }
        // An OFFSET keeps SQLite from merging the subquery into a join, which would scan again for each row.
        if (is_nested && select_.limit == nullptr) end += " LIMIT -1 OFFSET 0";
        const std::size_t position = statement_.tree.tokens[select_.query.order_end - 1].end();
        edits_.push_back({Edit::Order::closes_query, position, position, end});
        return !scan_.outputs.empty();
    }

    const std::string& table_alias() const { return table_.alias ? *table_.alias : shape_.name; }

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
    std::string key_name(ScanNode node) {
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
            return true;
        }
        return rewrite_inside(node);
    }
    bool rewrite_inside(ScanNode node) {
        return std::ranges::all_of(operands_of(node), [this](ScanNode child) { return rewrite(child); }) &&
               (node->filter == nullptr || rewrite(scan_node(node->filter)));
    }

    // nullopt: the scan cannot compute it.
    std::optional<Output> output_of(ScanNode node) {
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
        const syntax::Expr& call = *node;
        const std::vector<ScanNode> arguments = operands_of(node);
        const ScanNode filter = scan_node(call.filter);
        Output out;
        for (const auto& [name, kind] : kinds)
            if (name == call.text) out.kind = kind;
        if (call.is_distinct && out.kind != Output::Kind::count) return std::nullopt;
        if (call.is_distinct) out.kind = Output::Kind::count_distinct;
        if (scan_.mode == Mode::parts && out.kind >= Output::Kind::count_distinct) return std::nullopt;
        if (filter != nullptr && !terms_[filter].is_own) return std::nullopt;
        for (std::size_t i = 0; i < arguments.size(); ++i)
            if (!(i == 0 ? terms_.is_term(arguments[i]) : terms_.is_constant(arguments[i]))) return std::nullopt;
        if (filter != nullptr) out.filter = terms_.truth_term(filter);
        if (arguments.empty()) return out;
        const bool is_percentile = out.kind >= Output::Kind::percentile_cont;
        const bool takes_numbers = is_percentile || (out.kind >= Output::Kind::sum && out.kind <= Output::Kind::avg);
        out.term = takes_numbers ? terms_.number_term(arguments[0]) : terms_.term(arguments[0]);
        if (is_percentile) out.share = arguments.size() > 1 ? terms_.text(arguments[1]) : "0.5";
        out.is_descending = arguments.size() > 2;
        return out;
    }

    bool rewrite_aggregate(ScanNode node) {
        const syntax::Expr& call = *node;
        std::optional<Output> computed = output_of(node);
        if (!computed) {
            // These do not care how many rows a part stands for.
            const bool ignores_repeats = call.is_distinct || call.text == "min" || call.text == "max";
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
            text = (kind <= Output::Kind::total ? "weir_" : "") + call.text + "(" + column(kind) + ")";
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
    std::vector<ScanNode> remaining_;  // conjuncts of WHERE that SQLite keeps
    std::vector<Grouped> grouped_;
    bool has_partial_sums_ = false;
    std::vector<Edit> edits_;
};

void push_select_down(const PushedStatement& statement, const syntax::Query& query, const syntax::Select& written,
                      Pushdown& out, std::vector<Edit>& edits) {
    const std::optional<ScannedSelect> select = ScannedSelect::of(query, written);
    if (!select || written.from.size() > 1 || select->is_compound) out.keeps_order = false;
    if (!select || out.scans.size() == pushed_scans_max) return;
    const syntax::Table* largest = nullptr;
    TableShape shape;
    PushdownCatalog::Stream stream;
    for (const syntax::Table& table : written.from) {
        const TableShape* found = table.join == syntax::Join::left ? nullptr : statement.shape_of(table);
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
        scan.is_joined = written.from.size() > 1;
        const bool is_nested = written.span.first > 0 && statement.tree.tokens[written.span.first - 1].is("(");
        const auto planned = ScanPlanner(statement, *select, *largest, shape, scan).plan(stream.key, is_nested);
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

}  // namespace

std::optional<Pushdown> push_down(const std::string& sql, const PushdownCatalog& catalog) {
    const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
    if (!parsed || !allows_pushdown(parsed.value().tokens)) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    std::vector<Edit> edits = number_parameters(tree);
    const auto edited = [&] {
        keep_names(tree, edits);
        return apply_edits(sql, 0, sql.size(), edits, nullptr);
    };
    if (!edits.empty()) return push_down(edited(), catalog);  // once: all parameters have numbers then
    std::map<std::size_t, std::pair<const syntax::Query*, const syntax::Select*>> in_text_order;
    for (const syntax::Query& query : tree.queries)
        for (const syntax::Select* select : query.selects)
            if (select->rows.empty()) in_text_order[select->span.first] = {&query, select};
    Pushdown out;
    for (const auto& [first, select] : in_text_order)
        push_select_down({sql, tree, catalog}, *select.first, *select.second, out, edits);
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
