#include "sql/detail/scan_terms.h"

#include "base/ascii.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

namespace weir::sql {
namespace {

using NodeKind = SelectTree::Node::Kind;
using TermKind = PushedScan::Term::Kind;
using ScanCondition = PushedScan::Condition;

constexpr std::int64_t grain_minute_ms = 60'000, grain_hour_ms = 3'600'000;

bool is_pushed_aggregate(const SelectTree::Node& call) {
    constexpr auto names = std::to_array<std::string_view>(
        {"count", "sum", "total", "avg", "median", "percentile_cont", "percentile_disc", "approx_quantile"});
    if (call.name == "min" || call.name == "max") return call.children.size() == 1;
    return std::ranges::find(names, call.name) != names.end();
}

unsigned orders_of(std::string_view name) {
    if (name == "=" || name == "==") return ScanCondition::equal;
    if (name == "<>" || name == "!=") return ScanCondition::less | ScanCondition::greater;
    if (name != "<" && name != "<=" && name != ">" && name != ">=") return 0;
    const unsigned strict = name[0] == '<' ? ScanCondition::less : ScanCondition::greater;
    return name.size() == 1 ? strict : strict | ScanCondition::equal;
}

// The longest time in which a format of strftime() gives one text.
std::int64_t grain_of_format(std::string_view format) {
    std::int64_t grain_ms = grain_hour_ms;
    for (std::size_t at = format.find('%'); at != std::string_view::npos; at = format.find('%', at + 2)) {
        const char letter = at + 1 < format.size() ? format[at + 1] : ' ';
        if (std::string_view("YmdHjwWF").find(letter) != std::string_view::npos) continue;
        grain_ms = std::min<std::int64_t>(grain_ms, letter == 'M' ? grain_minute_ms : letter == 'S' ? 1000 : 1);
    }
    return grain_ms;
}

}  // namespace

ScanTerms::ScanTerms(ScannedTable table, const PushdownCatalog& catalog, PushedScan& scan)
    : table_(std::move(table)), scan_(scan), facts_(table_.tree.nodes.size()) {
    for (std::size_t n = 0; n < facts_.size(); ++n) {
        const Node& node = at(n);
        Facts& facts = facts_[n];
        if (node.kind == NodeKind::reference) resolve(n);
        if (node.kind == NodeKind::query || node.kind == NodeKind::window) facts.is_own = false;
        if (node.kind == NodeKind::call) {
            facts.is_aggregate = is_pushed_aggregate(node);
            facts.is_own = !facts.is_aggregate && catalog.is_deterministic_scalar(node.name);
            has_unknown_calls_ = has_unknown_calls_ || !(facts.is_own || facts.is_aggregate);
        }
        facts.has_collation = node.kind == NodeKind::operation && node.name == "collate";
        for (const std::size_t child : node.children) {
            facts.is_own = facts.is_own && facts_[child].is_own;
            facts.has_input = facts.has_input || facts_[child].has_input;
            facts.has_collation = facts.has_collation || facts_[child].has_collation;
        }
        find_member(n);
    }
}

// A column comes before an item's name, except where the name is all of an ORDER BY term.
void ScanTerms::resolve(std::size_t node) {
    const TokenSpan span = at(node).span;
    const Token& last = table_.cursor.token(span.last - 1);
    const std::string name = token_value(last);
    const bool is_bare = span.last == span.first + 1;
    const SelectTree& tree = table_.tree;
    const auto& columns = table_.shape.columns;
    const auto column = std::ranges::find_if(columns, [&](const auto& known) { return same_word(known.first, name); });
    const auto item = std::ranges::find_if(tree.items, [&](const auto& known) { return same_word(known.alias, name); });
    const bool is_column =
        column != columns.end() && (is_bare || same_word(token_value(table_.cursor.token(span.first)), table_.alias));
    const bool is_item = is_bare && item != tree.items.end() && span.first >= tree.tables.front().name.first;
    const bool is_sorted = std::ranges::find(tree.order_by, node, &SelectTree::Sort::node) != tree.order_by.end();
    Facts& facts = facts_[node];
    if (is_item && (is_sorted || !is_column)) {
        facts.item = static_cast<std::size_t>(item - tree.items.begin());
        facts.is_own = false;
    } else if (is_column) {
        facts.column = static_cast<std::size_t>(column - columns.begin());
        facts.has_input = true;
        if ((column->second == "JSON" && column->first != "_headers") || column->first == "_value")
            facts.root = facts.column;
    } else if (!is_bare || !(last.is_word("true") || last.is_word("false"))) {
        facts.is_own = false;
        has_other_names_ = true;
    }
}

std::optional<std::string> ScanTerms::string_at(std::size_t node) const {
    const Token& token = table_.cursor.token(at(node).span.first);
    if (at(node).kind != NodeKind::literal || token.kind != TokenKind::string) return std::nullopt;
    return token_value(token);
}

void ScanTerms::find_member(std::size_t node) {
    const Node& access = at(node);
    const bool is_call = access.kind == NodeKind::call && access.name == "json_extract";
    const bool is_arrow = access.kind == NodeKind::operation && (access.name == "->" || access.name == "->>");
    if ((!is_call && !is_arrow) || access.children.size() != 2) return;
    const Facts& json = facts_[access.children[0]];
    const std::optional<std::string> right = string_at(access.children[1]);
    if (json.root == none || json.is_member || !right) return;
    std::vector<std::string> path = json.path;
    if (const auto steps = record::parse_sql_path(*right); steps && !steps->empty()) {
        for (const record::JsonStep& step : *steps) {
            if (step.kind != record::JsonStep::Kind::member || step.name.empty()) return;
            path.push_back(step.name);
        }
    } else {
        // Other labels can also mean an element, or a path.
        if (is_call || right->find_first_of("$.[") != std::string::npos ||
            right->find_first_not_of("0123456789") == std::string::npos)
            return;
        path.push_back(*right);
    }
    facts_[node].root = json.root;
    facts_[node].path = std::move(path);
    facts_[node].is_member = access.name != "->";
}

bool ScanTerms::is_term(std::size_t node) const {
    return facts_[node].is_own && !facts_[node].has_collation && at(node).kind != NodeKind::row;
}

std::size_t ScanTerms::input_of(std::size_t node) {
    const Facts& facts = facts_[node];
    if (!facts.is_member) return facts.column;
    std::size_t known = 0;
    while (known < scan_.members.size() &&
           (scan_.members[known].column != facts.root || scan_.members[known].path != facts.path))
        ++known;
    if (known == scan_.members.size())
        scan_.members.push_back({scan_.name + " member " + std::to_string(known), facts.root, facts.path});
    return table_.shape.columns.size() + known;
}

const std::string& ScanTerms::member_name(std::size_t node) {
    const std::size_t input = input_of(node);
    return scan_.members[input - table_.shape.columns.size()].name;
}

void ScanTerms::collect_inputs(std::size_t node, std::vector<std::size_t>& nodes) const {
    if (facts_[node].is_member || facts_[node].column != none) return nodes.push_back(node);
    for (const std::size_t child : at(node).children)
        collect_inputs(child, nodes);
}

Edit ScanTerms::replace(std::size_t node, std::string text) const {
    const TokenSpan span = at(node).span;
    return {Edit::Order::opens, table_.cursor.token(span.first).position, table_.cursor.token(span.last - 1).end(),
            std::move(text)};
}

std::string ScanTerms::stand_in(std::size_t node, const std::string& column) const {
    std::size_t inner = node;
    while (at(inner).kind == NodeKind::cast || (at(inner).kind == NodeKind::operation && at(inner).name == "unary +"))
        inner = at(inner).children.front();
    const std::string value =
        facts_[inner].column != none ? "(+" + quoted_name(column) + ")" : "coalesce(" + quoted_name(column) + ", NULL)";
    return at(node).kind == NodeKind::cast ? "CAST(" + value + " AS " + at(node).name + ")" : value;
}

std::string ScanTerms::text(std::size_t node) {
    std::vector<std::size_t> inputs;
    collect_inputs(node, inputs);
    std::vector<Edit> edits;
    edits.reserve(inputs.size());
    for (const std::size_t input : inputs)
        edits.push_back(replace(input, facts_[input].is_member
                                           ? stand_in(input, member_name(input))
                                           : quoted_name(table_.shape.columns[facts_[input].column].first)));
    const Edit whole = replace(node, "");
    return "(" + apply_edits(table_.sql, whole.from, whole.to, edits, nullptr) + ")";
}

bool ScanTerms::is_time_column(std::size_t node) const {
    return facts_[node].column != none && table_.shape.columns[facts_[node].column].second == "TIMESTAMP";
}

// 0: it is no bucket() of a TIMESTAMP column with a fixed size.
std::int64_t ScanTerms::bucket_size(std::size_t node) const {
    const Node& call = at(node);
    if (call.kind != NodeKind::call || call.name != "bucket" || call.children.size() != 2) return 0;
    if (!is_time_column(call.children[0])) return 0;
    return std::max<std::int64_t>(record::parse_duration_ms(string_at(call.children[1]).value_or("")).value_or(0), 0);
}

// A length of time that divides an hour, and within whose buckets the node has one value. 0: it reads no input.
std::int64_t ScanTerms::grain(std::size_t node) const {
    const Node& call = at(node);
    if (facts_[node].is_member || facts_[node].column != none) return 1;
    if (const std::int64_t size_ms = bucket_size(node); size_ms > 0) return std::gcd(size_ms, grain_hour_ms);
    if (call.kind == NodeKind::call && !call.children.empty() && call.children.size() <= 2) {
        const Node& last = at(call.children.back());
        const bool is_time = is_time_column(call.children.back());
        const bool is_shown = last.kind == NodeKind::call && last.name == "rfc3339" && last.children.size() == 1 &&
                              is_time_column(last.children[0]);
        const std::optional<std::string> first = string_at(call.children[0]);
        constexpr auto fields = std::to_array<std::string_view>(
            {"year", "quarter", "month", "week", "day", "dow", "isodow", "doy", "hour"});
        if (call.children.size() == 1 && ((call.name == "weir_date" && is_time) || (call.name == "date" && is_shown)))
            return grain_hour_ms;
        if (first && ((call.name == "weir_strftime" && (is_time || is_shown)) || (call.name == "strftime" && is_shown)))
            return grain_of_format(*first);
        if (first && call.name == "date_part" && is_time) {
            if (std::ranges::find(fields, lower_ascii(*first)) != fields.end()) return grain_hour_ms;
            if (same_word(*first, "minute")) return grain_minute_ms;
        }
    }
    std::int64_t common = 0;
    for (const std::size_t child : call.children)
        common = std::gcd(common, grain(child));
    return common;
}

std::size_t ScanTerms::add_term(std::size_t node, const std::string& sql, TermKind kind) {
    const auto known = std::ranges::find(scan_.terms, sql, &PushedScan::Term::sql);
    if (known != scan_.terms.end()) return static_cast<std::size_t>(known - scan_.terms.begin());
    PushedScan::Term added{kind, sql};
    std::vector<std::size_t> nodes;
    collect_inputs(node, nodes);
    for (const std::size_t input : nodes)
        if (std::ranges::find(added.inputs, input_of(input)) == added.inputs.end())
            added.inputs.push_back(input_of(input));
    if (added.inputs.size() == 1) added.grain_ms = kind == TermKind::bucket ? bucket_size(node) : grain(node);
    scan_.terms.push_back(std::move(added));
    return scan_.terms.size() - 1;
}

std::size_t ScanTerms::term(std::size_t node) {
    const Node& call = at(node);
    const bool keeps_numbers = call.kind == NodeKind::call && call.children.size() == 1 &&
                               (call.name == "weir_number" || call.name == "weir_json_number");
    TermKind kind = TermKind::other;
    if (input_of(node) != none) kind = TermKind::input;
    if (bucket_size(node) > 0) kind = TermKind::bucket;
    if (keeps_numbers && input_of(call.children[0]) != none) kind = TermKind::number;
    return add_term(node, text(node), kind);
}

std::size_t ScanTerms::number_term(std::size_t node) {
    const std::string sql = "weir_number(" + text(node) + ")";
    return add_term(node, sql, input_of(node) != none ? TermKind::number : TermKind::other);
}

std::size_t ScanTerms::truth_term(std::size_t node) {
    return add_term(node, "CASE WHEN " + text(node) + " THEN 1 END", TermKind::other);
}

// A CAST would convert the other side.
bool ScanTerms::add_comparison(std::size_t node, std::size_t operand, unsigned orders, std::size_t constant) {
    if (!is_term(operand) || !facts_[operand].has_input || !is_constant(constant) ||
        at(operand).kind == NodeKind::cast || at(constant).kind == NodeKind::cast)
        return false;
    scan_.conditions.push_back(
        {ScanCondition::Kind::compares, term(operand), false, orders, text(constant), truth_term(node)});
    return true;
}

void ScanTerms::add_condition(std::size_t node) {
    const Node& test = at(node);
    const std::vector<std::size_t>& sides = test.children;
    const std::string name = test.kind == NodeKind::operation && !facts_[node].has_collation ? test.name : "";
    if (const unsigned orders = orders_of(name); orders != 0) {
        const unsigned mirrored = (orders & ScanCondition::equal) | (orders & ScanCondition::less) << 2 | orders >> 2;
        if (add_comparison(node, sides[0], orders, sides[1]) || add_comparison(node, sides[1], mirrored, sides[0]))
            return;
    }
    if (name == "between" && add_comparison(node, sides[0], orders_of(">="), sides[1]) &&
        add_comparison(node, sides[0], orders_of("<="), sides[2]))
        return;
    const bool has_operand = sides.size() == 2 && is_term(sides[0]);
    if (has_operand && (name == "like" || name == "not like") && is_constant(sides[1]))
        return scan_.conditions.push_back(
            {ScanCondition::Kind::is_like, term(sides[0]), name != "like", 0, text(sides[1]), truth_term(node)});
    if (has_operand && (name == "is" || name == "is not") && same_word(text(sides[1]), "(null)"))
        return scan_.conditions.push_back({ScanCondition::Kind::is_present, term(sides[0]), name == "is"});
    scan_.conditions.push_back({ScanCondition::Kind::is_present, truth_term(node)});
}

}  // namespace weir::sql
