#include "pushdown/detail/scan_terms.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "pushdown/detail/pushed_statement.h"
#include "pushdown/detail/time_grain.h"
#include "record/json_look_up.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "types/type.h"
#include "types/words.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <iterator>
#include <utility>

namespace weir::sql {
namespace {

using NodeKind = syntax::Kind;
using NodeOp = syntax::Op;
using TermKind = PushedScan::Term::Kind;
using ScanCondition = PushedScan::Condition;
using ScanOutput = PushedScan::Output;

constexpr std::size_t compared_list_max = 8;  // a longer IN list becomes a hash table
constexpr std::string_view native_calls =     // those of store/native_calls.h and query/scan/scaled_terms.h
    "round date_part lower upper weir_exact weir_exact_abs weir_exact_cast weir_exact_negate weir_exact_real "
    "weir_exact_round";

// `key`: it is no aggregate that scans compute.
ScanOutput::Kind pushed_aggregate(const syntax::Expr& call) {
    using Kind = ScanOutput::Kind;
    static constexpr std::pair<std::string_view, Kind> kinds[] = {{"count", Kind::count},
                                                                  {"sum", Kind::sum},
                                                                  {"weir_exact_sum", Kind::sum},
                                                                  {"weir_exact_avg", Kind::avg},
                                                                  {"total", Kind::total},
                                                                  {"avg", Kind::avg},
                                                                  {"median", Kind::percentile_cont},
                                                                  {"percentile_cont", Kind::percentile_cont},
                                                                  {"percentile_disc", Kind::percentile_disc},
                                                                  {"approx_quantile", Kind::approx_quantile}};
    constexpr auto functions =
        std::to_array<std::string_view>({"var_samp", "var_pop", "stddev_samp", "stddev_pop", "covar_samp", "covar_pop",
                                         "corr", "mode", "first", "last", "arg_min", "arg_max", "group_concat",
                                         "weir_join", "json_group_array", "json_group_object", "hll", "hll_merge"});
    for (const auto& [name, kind] : kinds)
        if (name == call.text) return kind;
    if (call.args.size() == 1 && call.text == "min") return Kind::min;
    if (call.args.size() == 1 && call.text == "max") return Kind::max;
    const std::size_t needed = call.text.starts_with("arg_") ? 2 : 1;
    return std::ranges::count(functions, call.text) > 0 && call.args.size() >= needed ? Kind::function : Kind::key;
}

// Of an expression whose operands are all of its arguments, as they stand.
TermKind operation_of(const syntax::Expr& node) {
    static constexpr std::pair<NodeOp, TermKind> operators[] = {{NodeOp::add, TermKind::add},
                                                                {NodeOp::subtract, TermKind::subtract},
                                                                {NodeOp::multiply, TermKind::multiply},
                                                                {NodeOp::divide, TermKind::divide},
                                                                {NodeOp::remainder, TermKind::remainder},
                                                                {NodeOp::logical_not, TermKind::logical_not}};
    static constexpr std::pair<std::string_view, TermKind> calls[] = {{"weir_number", TermKind::number},
                                                                      {"weir_json_number", TermKind::number},
                                                                      {"length", TermKind::length},
                                                                      {"floor", TermKind::floor},
                                                                      {"ceil", TermKind::ceiling},
                                                                      {"ceiling", TermKind::ceiling},
                                                                      {"abs", TermKind::absolute},
                                                                      {"weir_integer", TermKind::rounded},
                                                                      {"sqrt", TermKind::square_root},
                                                                      {"ln", TermKind::logarithm},
                                                                      {"weir_group_key", TermKind::group_key}};
    static constexpr std::pair<std::string_view, TermKind> exact_calls[] = {
        {"weir_exact_add", TermKind::exact_add},
        {"weir_exact_subtract", TermKind::exact_subtract},
        {"weir_exact_multiply", TermKind::exact_multiply}};
    for (const auto& [op, kind] : operators)
        if (node.is(op)) return kind;
    for (const auto& [name, kind] : calls)
        if (node.is_call(name) && node.args.size() == 1) return kind;
    for (const auto& [name, kind] : exact_calls)
        if (node.is_call(name) && node.args.size() == 2) return kind;
    if (node.is_call("weir_remainder") && node.args.size() == 2) return TermKind::remainder;
    if (node.is_call("greatest") && !node.args.empty()) return TermKind::greatest;
    if (node.is_call("least") && !node.args.empty()) return TermKind::least;
    if (node.is_call("coalesce") || node.is_call("ifnull")) return TermKind::coalesce;
    if (node.is_call("iif") || (node.kind == NodeKind::choice && !node.has_subject)) return TermKind::choice;
    if (node.kind == NodeKind::all_of) return TermKind::all_of;
    if (node.kind == NodeKind::any_of) return TermKind::any_of;
    if (node.kind != NodeKind::cast || node.type->span.last != node.type->span.first + 1) return TermKind::other;
    const std::string& type = node.type->word;
    return type == "integer" ? TermKind::to_integer
           : type == "real"  ? TermKind::to_real
           : type == "text"  ? TermKind::text
                             : TermKind::other;
}

TermKind json_operation_of(const syntax::Expr& node) {
    if (node.args.size() == 1)
        return node.is_call("weir_document")       ? TermKind::json_document
               : node.is_call("json_array_length") ? TermKind::json_length
               : node.is_call("json")              ? TermKind::json_text
                                                   : TermKind::other;
    if (node.args.size() != 2) return TermKind::other;
    const syntax::Expr& path = node.args[1]->bare();
    if (path.kind != NodeKind::string && path.kind != NodeKind::number) return TermKind::other;
    if (node.is(NodeOp::member)) return TermKind::json_part;
    const bool gives_value =
        node.is(NodeOp::member_value) || (node.is_call("json_extract") && path.text.starts_with('$'));
    return gives_value ? TermKind::json_value : TermKind::other;
}

ScanNode operand_at(ScanNode node, std::size_t index) {
    return &node->args[index]->bare();
}

// Says whether it is a CASE that compares json_type(x) with nothing but 'true' and 'false'. The PostgreSQL port reads
// members as text in this way.
bool asks_for_truth(ScanNode node) {
    if (node->kind != NodeKind::choice || !node->has_subject) return false;
    if (const ScanNode type = operand_at(node, 0); !type->is_call("json_type") || type->args.size() != 1) return false;
    for (std::size_t i = 1; i + 1 < node->args.size(); i += 2)
        if (const ScanNode word = operand_at(node, i);
            word->kind != NodeKind::string || (word->text != "true" && word->text != "false"))
            return false;
    return true;
}

}  // namespace

unsigned orders_of(NodeOp op) {
    const auto order_if = [op](ScanCondition::Order order, std::initializer_list<NodeOp> ops) {
        return std::ranges::count(ops, op) > 0 ? unsigned{order} : 0U;
    };
    return order_if(ScanCondition::less, {NodeOp::less, NodeOp::less_equal, NodeOp::not_equal}) |
           order_if(ScanCondition::equal, {NodeOp::equal, NodeOp::less_equal, NodeOp::greater_equal}) |
           order_if(ScanCondition::greater, {NodeOp::greater, NodeOp::greater_equal, NodeOp::not_equal});
}

ScanNode scan_node(const syntax::Expr* expr) {
    return expr == nullptr ? nullptr : &expr->bare();
}

std::vector<ScanNode> operands_of(ScanNode node) {
    std::vector<ScanNode> parts = parts_of(*node);
    std::erase(parts, node->filter);
    std::ranges::transform(parts, parts.begin(), scan_node);
    return parts;
}

std::optional<ScannedSelect> ScannedSelect::of(const syntax::Query& query, const syntax::Select& select) {
    const bool is_behind_in = !select.items.empty() && select.items[0].span.empty();  // x IN name
    if (select.from.empty() || is_behind_in) return std::nullopt;
    ScannedSelect out{query, select, query.selects.size() > 1};
    for (const syntax::Table& table : select.from) {
        if (table.form == syntax::Table::Form::group) return std::nullopt;
        if (table.join == syntax::Join::right || table.join == syntax::Join::full) out.has_right_join = true;
        if (table.is_natural || !table.using_columns.empty()) out.shares_names = true;
        std::ranges::transform(table.args, std::back_inserter(out.arguments), scan_node);
    }
    for (const syntax::Window* window : select.windows)
        std::ranges::transform(parts_of(*window), std::back_inserter(out.arguments), scan_node);
    for (const syntax::Item& item : select.items)
        out.items.push_back(scan_node(item.value));
    std::ranges::transform(select.group_by, std::back_inserter(out.group_by), scan_node);
    out.having = scan_node(select.having);
    std::vector<ScanNode> roots = parts_of(select);
    if (!out.is_compound) {
        for (const syntax::Sort& sort : query.order_by)
            out.order_by.push_back(scan_node(sort.value));
        out.limit = scan_node(query.limit);
        out.offset = scan_node(query.offset);
        roots.insert(roots.end(), out.order_by.begin(), out.order_by.end());
        roots.insert(roots.end(), {out.limit, out.offset});
        std::erase(roots, nullptr);
    }
    bool is_known = true;
    for (const ScanNode root : roots) {
        walk(*root, [&](const syntax::Expr& node) {
            if (node.kind != NodeKind::parentheses) out.nodes.push_back(&node);
            is_known = is_known && !node.is(NodeOp::match) && !(node.type != nullptr && node.type->span.empty());
            return true;
        });
    }
    std::ranges::reverse(out.nodes);
    return is_known ? std::optional(std::move(out)) : std::nullopt;
}

ScanTerms::ScanTerms(ScannedTable table, const PushdownCatalog& catalog, PushedScan& scan)
    : table_(std::move(table)), catalog_(catalog), scan_(scan) {
    for (const ScanNode node : table_.select.nodes)
        add_facts(node);
}

// Recurses as deep as the expression is, which the parser limits.
void ScanTerms::learn(ScanNode value) {
    if (facts_.contains(value)) return;
    for (const ScanNode child : operands_of(value))
        learn(child);
    add_facts(value);
}

// Those of its operands are known.
void ScanTerms::add_facts(ScanNode node) {
    Facts& facts = facts_[node];
    if (node->kind == NodeKind::column) resolve(node);
    has_other_names_ = has_other_names_ || node->kind == NodeKind::clock;
    if (const auto subquery = table_.looked_up.find(node); subquery != table_.looked_up.end()) {
        for (const ScanNode key : subquery->second.keys)
            learn(key);
        facts.is_member = facts.has_input = true;
        return;
    }
    if ((node->query != nullptr && !table_.constants.contains(node)) || node->over != nullptr ||
        node->kind == NodeKind::clock) {
        facts.is_own = false;
    } else if (node->kind == NodeKind::call) {
        facts.is_aggregate = pushed_aggregate(*node) != ScanOutput::Kind::key;
        facts.is_own = !facts.is_aggregate && catalog_.is_deterministic_scalar(node->text);
        has_unknown_calls_ = has_unknown_calls_ || !(facts.is_own || facts.is_aggregate);
        facts.is_own = facts.is_own && node->text != "weir_one_spelling";  // its connection remembers the spelling
    }
    facts.has_collation = node->kind == NodeKind::collate;
    for (const ScanNode child : operands_of(node)) {
        facts.is_own = facts.is_own && facts_.at(child).is_own;
        facts.has_input = facts.has_input || facts_.at(child).has_input;
        facts.has_collation = facts.has_collation || facts_.at(child).has_collation;
    }
    find_member(node);
    if (asks_for_truth(node)) find_truth(operand_at(node, 0));
}

// A column comes before an item's name, except where the name is all of an ORDER BY term.
void ScanTerms::resolve(ScanNode node) {
    const Token& last = table_.tree.tokens[node->span.last - 1];
    const std::string& name = node->path.back().text;
    const bool is_bare = node->path.size() == 1;
    const syntax::Select& select = table_.select.select;
    const auto& columns = table_.shape.columns;
    const auto column = std::ranges::find_if(columns, [&](const auto& known) { return same_word(known.first, name); });
    const syntax::Item* item = select.aliased(*node);
    // A name that tables share means the first table's column, or after a RIGHT JOIN any of them.
    const bool may_be_shared = table_.written.is_natural ||
                               (table_.select.has_right_join && table_.select.shares_names) ||
                               find_named(table_.written.using_columns, name);
    bool is_column = column != columns.end() &&
                     (is_bare ? !may_be_shared : node->path.size() == 2 && same_word(node->path[0].text, table_.alias));
    const bool is_item = item != nullptr && node->span.first >= select.items_end;
    const bool is_sorted = std::ranges::count(table_.select.order_by, node) > 0;
    Facts& facts = facts_.at(node);
    if (table_.joined != nullptr) {
        const auto found = table_.joined->columns.find(node);
        is_column = found != table_.joined->columns.end();
        if (is_column) facts.joined = &found->second;
    }
    if (facts.joined != nullptr && facts.joined->lookup != none) {
        facts.lookup = facts.joined->lookup;
        facts.is_member = facts.has_input = true;
        if (facts.joined->affinity.type == "JSON" || facts.joined->name == "_value") facts.root = facts.joined->place;
    } else if (is_item && (is_sorted || !is_column)) {
        facts.item = static_cast<std::size_t>(item - select.items.data());
        facts.is_own = false;
    } else if (is_column) {
        facts.column = static_cast<std::size_t>(column - columns.begin());
        facts.has_input = true;
        const bool is_json = (column->second == "JSON" && column->first != "_headers") || column->first == "_value";
        if (is_json && !scan_.reads_table) facts.root = facts.column;
    } else if (!is_bare || !(last.is_word("true") || last.is_word("false"))) {
        facts.is_own = false;
        has_other_names_ = true;
    }
}

void ScanTerms::find_truth(ScanNode type) {
    const Facts& json = facts_.at(operand_at(type, 0));
    if (!json.is_json) return;
    Facts& facts = facts_.at(type);
    facts.root = json.root;
    facts.path = json.path;
    facts.lookup = json.lookup;
    facts.is_member = facts.is_truth = true;
}

void ScanTerms::find_member(ScanNode node) {
    if (node->is_call("weir_series") && node->args.size() == 1) {
        const Facts& point = facts_.at(operand_at(node, 0));
        if (point.root == none || point.is_member) return;
        facts_.at(node).root = point.root;
        facts_.at(node).is_member = facts_.at(node).is_series = true;
        return;
    }
    const bool is_call = node->is_call("json_extract") && node->over == nullptr;
    if ((!is_call && !node->is(NodeOp::member) && !node->is(NodeOp::member_value)) || node->args.size() != 2) return;
    const ScanNode left = operand_at(node, 0), right = operand_at(node, 1);
    const bool opens_text = left->is_call("weir_document") && left->args.size() == 1;
    const Facts& json = facts_.at(opens_text ? operand_at(left, 0) : left);
    if (json.root == none || (!json.path.empty() && !json.is_json) || right->kind != NodeKind::string) return;
    std::vector<std::string> path = json.path;
    // An empty step says that the member before it may be text that holds JSON. A path has at most one.
    if (opens_text && (path.empty() || std::ranges::count(path, "") > 0)) return;
    if (opens_text) path.emplace_back();
    if (const auto steps = record::parse_sql_path(right->text); steps && !steps->empty()) {
        for (const record::JsonStep& step : *steps) {
            if (step.kind != record::JsonStep::Kind::member || step.name.empty()) return;
            path.push_back(step.name);
        }
    } else {
        // Other labels can also mean an element, or a path.
        if (is_call || right->text.find_first_of("$.[") != std::string::npos || right->text.empty() ||
            is_digits(right->text))
            return;
        path.push_back(right->text);
    }
    facts_.at(node).root = json.root;
    facts_.at(node).path = std::move(path);
    facts_.at(node).lookup = json.lookup;
    facts_.at(node).is_member = true;
    facts_.at(node).is_json = node->is(NodeOp::member);
}

bool ScanTerms::is_term(ScanNode node) const {
    return facts_.at(node).is_own && !facts_.at(node).has_collation && node->kind != NodeKind::row;
}

std::size_t ScanTerms::input_of(ScanNode node) {
    const Facts& facts = facts_.at(node);
    if (!facts.is_member) return facts.column;
    PushedScan::Member member{"", facts.root, facts.path, facts.is_truth, facts.is_json, facts.lookup};
    member.is_series = facts.is_series;
    if (node->query != nullptr) {
        member.lookup = lookup_of(table_.looked_up.at(node));
    } else if (facts.joined != nullptr) {
        member.column = facts.joined->place;
        member.sql = quoted_name(facts.joined->name);
    } else if (facts.lookup != none) {
        std::vector<Edit> edits = table_.joined->edits[facts.lookup];
        member.sql = apply_edits(table_.sql, table_.tree.begin(node->span), table_.tree.end(node->span), edits).sql;
    }
    return member_input(std::move(member));
}

std::size_t ScanTerms::lookup_of(const ScanSubquery& subquery) {
    const auto known = std::ranges::find(scan_.lookups, subquery.name, &PushedScan::Lookup::name);
    if (known != scan_.lookups.end()) return static_cast<std::size_t>(known - scan_.lookups.begin());
    PushedScan::Lookup added{.name = subquery.name, .kind = subquery.kind};
    for (const ScanNode key : subquery.keys)
        added.keys.push_back(term(key));
    scan_.lookups.push_back(std::move(added));
    scan_.lookups_pay_from += subquery.pays_from;
    return scan_.lookups.size() - 1;
}

std::size_t ScanTerms::member_input(PushedScan::Member wanted) {
    const auto found = std::ranges::find_if(
        scan_.members, [&wanted](const PushedScan::Member& member) { return member.reads_like(wanted); });
    const auto known = static_cast<std::size_t>(found - scan_.members.begin());
    wanted.name = concat(scan_.name, " member ", known);
    if (known == scan_.members.size()) scan_.members.push_back(std::move(wanted));
    return table_.shape.columns.size() + known;
}

const std::string& ScanTerms::member_name(ScanNode node) {
    const std::size_t input = input_of(node);
    return scan_.members[input - table_.shape.columns.size()].name;
}

std::vector<ScanNode> ScanTerms::inputs_in(ScanNode node) const {
    if (facts_.at(node).is_member || facts_.at(node).column != none) return {node};
    std::vector<ScanNode> inputs;
    for (const ScanNode child : operands_of(node))
        std::ranges::copy(inputs_in(child), std::back_inserter(inputs));
    return inputs;
}

std::string ScanTerms::stand_in(ScanNode node, const std::string& column) const {
    if (const JoinedColumn* joined = facts_.at(node).joined) return joined->affinity.given_to(quoted_name(column));
    ScanNode inner = node;
    while (inner->kind == NodeKind::cast || inner->is(NodeOp::unary_plus))
        inner = operand_at(inner, 0);
    std::string value = facts_.at(inner).column != none ? "(+" + quoted_name(column) + ")"
                                                        : "coalesce(" + quoted_name(column) + ", NULL)";
    if (node->kind != NodeKind::cast) return value;
    return concat("CAST(", value, " AS ", table_.tree.text(node->type->span), ")");
}

std::string ScanTerms::text(ScanNode node) {
    std::vector<Edit> edits;
    for (const ScanNode input : inputs_in(node))
        edits.push_back(replace(input, facts_.at(input).is_member
                                           ? stand_in(input, member_name(input))
                                           : quoted_name(table_.shape.columns[facts_.at(input).column].first)));
    for (const auto& [subquery, reading] : table_.constants)
        edits.push_back(replace(subquery, reading));
    return "(" + apply_edits(table_.sql, table_.tree.begin(node->span), table_.tree.end(node->span), edits).sql + ")";
}

// Returns whether it is a TIMESTAMP column, or the milliseconds of a TIMESTAMP(6) column.
bool ScanTerms::is_time_column(ScanNode node) const {
    if (node->is_call("weir_us_floor") && node->args.size() == 1) {
        const std::size_t column = facts_.at(operand_at(node, 0)).column;
        return column != none && table_.shape.columns[column].second == "TIMESTAMP(6)";
    }
    return facts_.at(node).column != none && table_.shape.columns[facts_.at(node).column].second == "TIMESTAMP";
}

// 0: it is no bucket() of a TIMESTAMP column with a fixed size.
std::int64_t ScanTerms::bucket_size(ScanNode node) const {
    if (!node->is_call("bucket") || node->args.size() != 2 || !is_time_column(operand_at(node, 0))) return 0;
    const ScanNode size = operand_at(node, 1);
    return size->kind == NodeKind::string ? std::max<std::int64_t>(record::parse_duration_ms(size->text).value_or(0), 0)
                                          : 0;
}

void ScanTerms::find_grain(ScanNode node, PushedScan::Term& term) const {
    const auto input_of = [this](ScanNode part) {
        const Facts& facts = facts_.at(part);
        if (facts.is_member || facts.column == none) return facts.is_member ? TimeInput::other : TimeInput::none;
        const std::string& type = table_.shape.columns[facts.column].second;
        return type == "TIMESTAMP"      ? TimeInput::milliseconds
               : type == "TIMESTAMP(6)" ? TimeInput::microseconds
                                        : TimeInput::other;
    };
    if (term.kind == TermKind::bucket) {
        term.grain_ms = bucket_size(node);
        return;
    }
    const TimeGrain grain = time_grain(node, input_of);
    if (grain.ms == 1) return;
    const bool counts_microseconds = input_of(inputs_in(node).front()) == TimeInput::microseconds;
    const std::int64_t units_per_ms = counts_microseconds ? 1000 : 1;
    term.grain_ms = grain.ms * units_per_ms;
    term.grain_last = counts_microseconds ? grain_range_us : grain_range_ms;
    term.grain_first = grain.since_ms ? *grain.since_ms * units_per_ms : -term.grain_last - 1;
}

std::size_t ScanTerms::add_term(ScanNode node, const std::string& sql, TermKind kind,
                                std::vector<std::size_t> operands) {
    PushedScan::Term added{kind, sql, {}, 1, std::move(operands)};
    for (const ScanNode input : inputs_in(node))
        if (std::ranges::find(added.inputs, input_of(input)) == added.inputs.end())
            added.inputs.push_back(input_of(input));
    if (added.inputs.size() == 1) find_grain(node, added);
    return combined_term(std::move(added));
}

// It also gets the inputs of its operands.
std::size_t ScanTerms::combined_term(PushedScan::Term added) {
    const auto known = std::ranges::find(scan_.terms, added.sql, &PushedScan::Term::sql);
    if (known != scan_.terms.end()) return static_cast<std::size_t>(known - scan_.terms.begin());
    for (const std::size_t operand : added.operands)
        for (const std::size_t input : scan_.terms[operand].inputs)
            if (std::ranges::find(added.inputs, input) == added.inputs.end()) added.inputs.push_back(input);
    scan_.terms.push_back(std::move(added));
    return scan_.terms.size() - 1;
}

std::size_t ScanTerms::term(ScanNode node) {
    if (input_of(node) != none) return add_term(node, text(node), TermKind::input);
    // A computed column of a source.
    if (const std::size_t column = node->is(NodeOp::unary_plus) ? facts_.at(operand_at(node, 0)).column : none;
        column != none && table_.shape.columns[column].second.empty())
        return column_term(column);
    if (bucket_size(node) > 0 && input_of(operand_at(node, 0)) != none)
        return add_term(node, text(node), TermKind::bucket);
    const auto is_row = [](ScanNode side) { return side->kind == NodeKind::row; };
    const bool may_compute =
        is_term(node) && facts_.at(node).has_input && std::ranges::none_of(operands_of(node), is_row);
    const std::size_t computed = may_compute ? computed_term(node) : none;
    return computed != none ? computed : add_term(node, text(node), TermKind::other);
}

// A JSON column holds text, but makes SQLite convert what looks like a number.
bool ScanTerms::converts_text(ScanNode side) const {
    const std::size_t column = facts_.at(side).column;
    const JoinedColumn* joined = facts_.at(side).joined;
    if (joined != nullptr ? joined->affinity.kind != Affinity::Kind::stored : column == none) return false;
    const std::string& name = joined != nullptr ? joined->affinity.type : table_.shape.columns[column].second;
    const std::optional<types::Type> type = types::type_named(name.substr(0, name.find_first_of("(?")));
    return !type || types::stored_as(*type) == record::ColumnType::json;
}

// none: the function has no form for vectors, or more than one argument varies.
std::size_t ScanTerms::call_term(ScanNode node) {
    constexpr std::string_view quietly = "_quietly";
    const std::string name = node->text.substr(0, node->text.rfind(quietly));
    std::vector<ScanNode> sides = operands_of(node);
    if (name == "date_part") std::ranges::reverse(sides);
    if (!types::has_word(native_calls, name) ||
        !std::all_of(sides.begin() + 1, sides.end(), [this](ScanNode side) { return is_constant(side); }))
        return none;
    std::vector<std::size_t> operands(sides.size());
    std::ranges::transform(sides, operands.begin(), [this](ScanNode side) { return term(side); });
    const std::size_t added = add_term(node, text(node), TermKind::call, std::move(operands));
    scan_.terms[added].function = name;
    return added;
}

// `sql` says that the value is in the list.
std::size_t ScanTerms::list_term(ScanNode node, const std::string& sql) {
    const std::vector<ScanNode> sides = operands_of(node);
    std::string list;
    for (const ScanNode value : std::span(sides).subspan(1))
        append_all(list, list.empty() ? "VALUES " : ", ", text(value));
    const std::size_t added = add_term(node, sql, TermKind::in_list, {term(sides[0])});
    scan_.terms[added].list = std::move(list);
    return added;
}

std::size_t ScanTerms::comparison_term(ScanNode left, NodeOp op, ScanNode right) {
    const unsigned orders = orders_of(op);
    constexpr auto signs = std::to_array<const char*>({"", " < ", " = ", " <= ", " > ", " <> ", " >= "});
    return combined_term({converts_text(left) || converts_text(right) ? TermKind::other : TermKind::compare,
                          concat("(", text(left), signs.at(orders), text(right), ")"),
                          {},
                          1,
                          {term(left), term(right)},
                          orders});
}

// none: only SQLite can evaluate it.
std::size_t ScanTerms::computed_term(ScanNode node) {
    const std::vector<ScanNode> sides = operands_of(node);
    const bool is_same_number = node->is_call("epoch_ms") && sides.size() == 1 && is_time_column(sides[0]);
    TermKind kind = is_same_number ? TermKind::number : operation_of(*node);
    if (kind == TermKind::other) kind = json_operation_of(*node);
    std::vector<std::size_t> operands;
    if (kind != TermKind::other) {
        for (const ScanNode side : sides)
            operands.push_back(term(side));
    } else if (orders_of(node->op) != 0) {
        return comparison_term(sides[0], node->op, sides[1]);
    } else if (node->is(NodeOp::negate)) {
        kind = TermKind::subtract;
        operands = {combined_term({TermKind::other, "0"}), term(sides[0])};
    } else if (node->kind == NodeKind::is_null || (node->is(NodeOp::is) && sides[1]->kind == NodeKind::null)) {
        kind = TermKind::is_null;
        operands = {term(sides[0])};
    } else if (node->kind == NodeKind::choice) {
        kind = TermKind::choice;
        for (std::size_t i = 1; i < sides.size(); ++i)
            operands.push_back(i % 2 == 1 && i + 1 < sides.size() ? comparison_term(sides[0], NodeOp::equal, sides[i])
                                                                  : term(sides[i]));
    } else if (node->kind == NodeKind::between) {
        kind = TermKind::all_of;
        operands = {comparison_term(sides[0], NodeOp::greater_equal, sides[1]),
                    comparison_term(sides[0], NodeOp::less_equal, sides[2])};
    } else if (node->kind == NodeKind::in_list && sides.size() > 1) {
        // In a list, a column or a CAST would not convert the other side.
        if (!std::all_of(sides.begin() + 1, sides.end(),
                         [this](ScanNode side) { return is_constant(side) && side->kind != NodeKind::cast; }))
            return none;
        kind = sides.size() > compared_list_max + 1 ? TermKind::in_list : TermKind::any_of;
        if (kind == TermKind::in_list && converts_text(sides[0])) return none;
        for (std::size_t i = 1; i < sides.size() && kind == TermKind::any_of; ++i)
            operands.push_back(comparison_term(sides[0], NodeOp::equal, sides[i]));
    } else {
        return node->kind == NodeKind::call ? call_term(node) : none;
    }
    const std::string sql = node->is_negated ? "(NOT " + text(node) + ")" : text(node);
    const std::size_t positive =
        kind == TermKind::in_list ? list_term(node, sql) : add_term(node, sql, kind, std::move(operands));
    return node->is_negated ? add_term(node, text(node), TermKind::logical_not, {positive}) : positive;
}

std::size_t ScanTerms::column_term(std::size_t column) {
    return combined_term({TermKind::input, "(" + quoted_name(table_.shape.columns[column].first) + ")", {column}});
}

std::size_t ScanTerms::joined_term(const JoinedColumn& column) {
    if (column.lookup == none) return column_term(column.place);
    const std::size_t input =
        member_input({"", column.place, {}, false, false, column.lookup, quoted_name(column.name)});
    const std::string name = quoted_name(scan_.members[input - table_.shape.columns.size()].name);
    return combined_term({TermKind::input, "(" + column.affinity.given_to(name) + ")", {input}});
}

void ScanTerms::require_partner(std::size_t lookup) {
    const std::size_t input = member_input({"", none, {}, false, false, lookup, "1"});
    const std::string name = quoted_name(scan_.members[input - table_.shape.columns.size()].name);
    scan_.conditions.push_back({ScanCondition::Kind::is_present, combined_term({TermKind::input, name, {input}})});
}

std::size_t ScanTerms::number_term(ScanNode node) {
    return add_term(node, "weir_number(" + text(node) + ")", TermKind::number, {term(node)});
}

std::size_t ScanTerms::text_term(ScanNode node) {
    return add_term(node, "CAST(" + text(node) + " AS TEXT)", TermKind::text, {term(node)});
}

std::size_t ScanTerms::truth_term(ScanNode node) {
    return add_term(node, "CASE WHEN " + text(node) + " THEN 1 END", TermKind::choice,
                    {term(node), combined_term({TermKind::other, "1"})});
}

// JSON is joined from the text of its elements, which SQLite writes.
std::vector<std::size_t> ScanTerms::function_arguments(ScanNode call) {
    const std::vector<ScanNode> sides = operands_of(call);
    const std::string& name = call->text;
    if (name == "json_group_array") return {add_term(sides[0], "json_quote(" + text(sides[0]) + ")", TermKind::other)};
    if (name == "json_group_object" && sides.size() == 2) {
        // SQLite's versions differ in what they make of a name that is NULL.
        const std::string member = concat(
            "(SELECT nullif(substr(o, 2, length(o) - 2), '') FROM (SELECT json_group_object(k, v) AS o FROM (SELECT ",
            text(sides[0]), " AS k, ", text(sides[1]), " AS v)))");
        return {combined_term({TermKind::other, member, {}, 1, {term(sides[0]), term(sides[1])}})};
    }
    const bool takes_numbers = name.find("var_") != std::string::npos || name.starts_with("stddev") || name == "corr";
    const std::size_t texts = name == "group_concat" || name == "weir_join" ? 3 : 0;
    std::vector<std::size_t> arguments;
    arguments.reserve(sides.size());
    for (const ScanNode side : sides)
        arguments.push_back(takes_numbers              ? number_term(side)
                            : arguments.size() < texts ? text_term(side)
                                                       : term(side));
    return arguments;
}

std::optional<ScanOutput> ScanTerms::aggregate(ScanNode call, bool is_partial) {
    using Kind = ScanOutput::Kind;
    const std::vector<ScanNode> sides = operands_of(call);
    const ScanNode filter = scan_node(call->filter);
    ScanOutput out{pushed_aggregate(*call)};
    if (is_partial && (call->is_distinct || out.kind >= Kind::function)) return std::nullopt;
    if ((filter != nullptr && !facts_.at(filter).is_own) || (call->is_distinct && sides.size() != 1))
        return std::nullopt;
    for (std::size_t i = 0; i < sides.size(); ++i)
        if (!(i == 0 || out.kind == Kind::function ? is_term(sides[i]) : is_constant(sides[i]))) return std::nullopt;
    if (filter != nullptr) out.filter = truth_term(filter);
    if (sides.empty()) return out.kind == Kind::count ? std::optional(out) : std::nullopt;  // SQLite refuses sum()
    if (call->is_distinct && out.kind == Kind::count)
        out.kind = Kind::count_distinct;
    else if (call->is_distinct)
        out.distinct = term(sides[0]);
    if (out.kind == Kind::function) {
        out.function = call->text.starts_with("json") ? "group_concat" : call->text;
        out.arguments = function_arguments(call);
        return out;
    }
    const bool is_percentile = out.kind >= Kind::percentile_cont;
    const bool takes_numbers = is_percentile || (out.kind >= Kind::sum && out.kind <= Kind::avg);
    out.is_exact = call->text.starts_with("weir_exact_");
    out.term = takes_numbers && !out.is_exact ? number_term(sides[0]) : term(sides[0]);
    if (is_percentile) out.share = sides.size() > 1 ? text(sides[1]) : "0.5";
    out.is_descending = sides.size() > 2;
    return out;
}

// A CAST would convert the other side.
bool ScanTerms::add_comparison(ScanNode node, ScanNode operand, unsigned orders, ScanNode constant) {
    if (!is_term(operand) || !facts_.at(operand).has_input || !is_constant(constant) ||
        operand->kind == NodeKind::cast || constant->kind == NodeKind::cast)
        return false;
    // The binder compares a DATE with a literal as times. Days are in the same order as text, which skips files.
    if (operand->is_call("weir_try_timestamp") && constant->is_call("weir_try_timestamp")) {
        const ScanNode date = operand_at(operand, 0), day = operand_at(constant, 0);
        const std::size_t column = facts_.at(date).column;
        if (column != none && table_.shape.columns[column].second == "DATE" && day->kind == NodeKind::string &&
            record::date_of_text(day->text) == day->text)
            scan_.conditions.push_back(
                {ScanCondition::Kind::compares, term(date), false, orders, text(day), truth_term(node)});
    }
    scan_.conditions.push_back(
        {ScanCondition::Kind::compares, term(operand), false, orders, text(constant), truth_term(node)});
    return true;
}

void ScanTerms::add_condition(ScanNode node) {
    const auto is_looked_up = [this](ScanNode input) {
        return facts_.at(input).lookup != none || input->query != nullptr;
    };
    if (scan_.reads_table && !is_source(table_.shape) && std::ranges::none_of(inputs_in(node), is_looked_up))
        return append_all(scan_.where, scan_.where.empty() ? "" : " AND ", text(node));
    const std::vector<ScanNode> sides = operands_of(node);
    const bool is_plain = !facts_.at(node).has_collation;
    if (const unsigned orders = orders_of(node->op); is_plain && orders != 0) {
        if (add_comparison(node, sides[0], orders, sides[1]) ||
            add_comparison(node, sides[1], mirrored(orders), sides[0]))
            return;
    }
    if (is_plain && node->kind == NodeKind::between && !node->is_negated &&
        add_comparison(node, sides[0], orders_of(NodeOp::greater_equal), sides[1]) &&
        add_comparison(node, sides[0], orders_of(NodeOp::less_equal), sides[2]))
        return;
    const bool has_operand = is_plain && sides.size() == 2 && is_term(sides[0]);
    if (has_operand && node->is(NodeOp::like) && is_constant(sides[1]))
        return scan_.conditions.push_back(
            {ScanCondition::Kind::is_like, term(sides[0]), node->is_negated, 0, text(sides[1]), truth_term(node)});
    if (has_operand && node->is(NodeOp::is) && sides[1]->kind == NodeKind::null)
        return scan_.conditions.push_back({ScanCondition::Kind::is_present, term(sides[0]), !node->is_negated});
    scan_.conditions.push_back({.term = truth_term(node), .search = text_search_of(*this, node)});
}

std::vector<std::vector<ScanNode>> ScanTerms::own_branches(ScanNode node) const {
    std::vector<std::vector<ScanNode>> branches;
    for (std::size_t i = 0; node->kind == NodeKind::any_of && i < node->args.size(); ++i) {
        std::vector<ScanNode>& own = branches.emplace_back(conjuncts(node->args[i]));
        std::erase_if(own, [this](ScanNode part) { return !is_term(part) || !facts_.at(part).has_input; });
        if (own.empty()) return {};
    }
    return branches;
}

void ScanTerms::add_implied_condition(ScanNode node) {
    const auto connected = [this](TermKind kind, std::vector<std::size_t> operands) {
        std::string sql;
        for (const std::size_t operand : operands)
            append_all(sql,
                       sql.empty()                ? "("
                       : kind == TermKind::all_of ? " AND "
                                                  : " OR ",
                       "(", scan_.terms[operand].sql, ")");
        return operands.size() == 1 ? operands[0] : combined_term({kind, sql + ")", {}, 1, std::move(operands)});
    };
    std::vector<std::size_t> branches;
    for (const std::vector<ScanNode>& branch : own_branches(node)) {
        std::vector<std::size_t> parts(branch.size());
        std::ranges::transform(branch, parts.begin(), [this](ScanNode part) { return term(part); });
        branches.push_back(connected(TermKind::all_of, std::move(parts)));
    }
    if (branches.empty()) return;
    const std::size_t any = connected(TermKind::any_of, std::move(branches)),
                      one = combined_term({TermKind::other, "1"});
    const std::string truth = concat("CASE WHEN ", scan_.terms[any].sql, " THEN 1 END");
    scan_.conditions.push_back(
        {ScanCondition::Kind::is_present, combined_term({TermKind::choice, truth, {}, 1, {any, one}})});
}

}  // namespace weir::sql
