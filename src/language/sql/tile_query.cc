#include "sql/tile_query.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/concat.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "record/time.h"
#include "sql/statement.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

// The chart builder offers the same sizes (web-ui/src/dashboard/buckets.ts).
constexpr auto tile_bucket_sizes = std::to_array<std::string_view>(
    {"1s", "5s", "10s", "30s", "1m", "5m", "10m", "30m", "1h", "3h", "12h", "1d", "7d", "1mo", "12mo"});
constexpr std::int64_t tile_buckets_max = 90;
constexpr std::int64_t sample_gap_ms_max = 300'000;  // that counter_rate() expects

// A month counts as 31 days. 0: it is not a size.
std::int64_t tile_bucket_ms(std::string_view size) {
    if (!size.ends_with("mo")) return record::parse_duration_ms(size).value_or(0);
    const std::int64_t days_ms = record::parse_duration_ms(concat(size.substr(0, size.size() - 2), 'd')).value_or(0);
    return std::min(days_ms, INT64_MAX / 31) * 31;
}

// Returns the least size that the comment at the start of `gap` asks for, or nothing if it is not such a mark.
std::optional<std::string_view> least_size_of_mark(std::string_view gap) {
    constexpr std::string_view with_least = "auto, at least ";
    gap = trimmed(gap);
    if (!gap.starts_with("/*")) return std::nullopt;
    gap.remove_prefix(2);
    const std::string_view words = trimmed(gap.substr(0, gap.find("*/")));
    if (words == "auto") return tile_bucket_sizes.front();
    if (!words.starts_with(with_least) || tile_bucket_ms(words.substr(with_least.size())) == 0) return std::nullopt;
    return words.substr(with_least.size());
}

// Returns `query` with the edits that `edit_node` adds for each of its expressions.
template <class EditNode>
std::string with_edited_nodes(std::string_view query, const EditNode& edit_node) {
    const std::string text = respelled_statement(query).value_or(std::string(query));
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed) return std::string(query);
    std::vector<Edit> edits;
    for (const syntax::Expr& expr : parsed.value().tree.exprs)
        edit_node(parsed.value().tree, expr, edits);
    return apply_edits(query, 0, query.size(), edits).sql;
}

bool is_range_end(const syntax::Expr& expr) {
    return expr.kind == syntax::Kind::parameter && expr.text == ":to";
}

// Returns the time that a SELECT with counter_rate() cuts into buckets. Null: it is another SELECT.
const syntax::Expr* time_of_rate(const syntax::Select& select) {
    const syntax::Expr* time = nullptr;
    bool has_rate = false;
    for (const syntax::Item& item : select.items) {
        if (item.value == nullptr) continue;
        has_rate |= contains(*item.value, [](const syntax::Expr& part) { return part.is_call("counter_rate"); });
        const syntax::Expr& call = item.value->bare();
        if (call.args.size() < 2) continue;
        if (call.is_call("bucket")) time = call.args[0];
        if (call.is_call("time_bucket") || call.is_call("date_trunc")) time = call.args[1];
    }
    return has_rate ? time : nullptr;
}

// Whether FROM and WHERE mean the same in a query of their own, which has neither the items nor a WITH.
bool has_standalone_source(const syntax::Tree& tree, const syntax::Select& select) {
    if (select.from.size() != 1 || select.from[0].form != syntax::Table::Form::name) return false;
    for (const Token& name : names_in(tree.text({select.items_end, select.where_end})))
        for (const syntax::Query& query : tree.queries)
            if (find_named(query.with, token_value(name), &syntax::CommonTable::name) != nullptr) return false;
    const auto is_alias = [&select](const syntax::Expr& part) { return select.aliased(part) != nullptr; };
    return select.where == nullptr || !contains(*select.where, is_alias);
}

}  // namespace

std::string with_whole_last_millisecond(std::string_view query) {
    using syntax::Op;
    return with_edited_nodes(query, [](const syntax::Tree& tree, const syntax::Expr& expr, std::vector<Edit>& edits) {
        const bool is_between = expr.kind == syntax::Kind::between;
        const bool ends_right = is_between || expr.is(Op::less_equal) || expr.is(Op::greater);
        const bool ends_left = expr.is(Op::greater_equal) || expr.is(Op::less);
        if (!(ends_right && is_range_end(*expr.args.back())) && !(ends_left && is_range_end(*expr.args[0]))) return;
        const std::string_view time = tree.text(expr.args[ends_left ? 1 : 0]->span);
        const bool is_after = expr.is_negated || expr.is(Op::greater) || expr.is(Op::less);
        std::string test = concat(time, is_after ? " >= " : " < ", ":to + INTERVAL '1 ms'");
        if (is_between)
            test = concat(time, is_after ? " < " : " >= ", tree.text(expr.args[1]->span), is_after ? " OR " : " AND ",
                          test);
        edits.push_back(replacing(tree, expr.span, concat('(', test, ')')));
    });
}

std::string with_listed_values(std::string_view query, std::string_view name, std::span<const std::string> values) {
    std::string literals;
    for (const std::string& value : values)
        append_all(literals, literals.empty() ? "" : ", ", quote_string(value));
    return with_edited_nodes(query, [&](const syntax::Tree& tree, const syntax::Expr& expr, std::vector<Edit>& edits) {
        if (expr.kind != syntax::Kind::in_list || expr.args.size() != 2) return;
        const syntax::Expr& list = *expr.args[1];
        if (list.kind == syntax::Kind::parameter && list.text == concat(':', name))
            edits.push_back(replacing(tree, list.span, values.empty() ? "NULL" : literals));
    });
}

std::string fitting_bucket(std::int64_t span_ms, std::string_view least) {
    const std::int64_t least_ms = tile_bucket_ms(least);
    CHECK(least_ms > 0);
    const std::int64_t wanted_ms = (span_ms + tile_buckets_max - 1) / tile_buckets_max;
    std::string_view fitting = least;
    for (const std::string_view size : tile_bucket_sizes)
        if (tile_bucket_ms(fitting) < wanted_ms && tile_bucket_ms(size) > least_ms &&
            tile_bucket_ms(size) % least_ms == 0)
            fitting = size;
    return std::string(fitting);
}

std::string with_fitting_buckets(std::string_view query, std::int64_t span_ms) {
    return with_edited_nodes(query, [&](const syntax::Tree& tree, const syntax::Expr& expr, std::vector<Edit>& edits) {
        if (expr.kind != syntax::Kind::string || expr.span.empty() || tile_bucket_ms(expr.text) == 0) return;
        const std::size_t end = tree.end(expr.span);
        if (const auto least = least_size_of_mark(query.substr(end, tree.tokens[expr.span.last].position - end)))
            edits.push_back(replacing(tree, expr.span, quote_string(fitting_bucket(span_ms, *least))));
    });
}

std::optional<RateOverTime> RateOverTime::find(std::string_view query) {
    const std::string text = respelled_statement(query).value_or(std::string(query));
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    const auto is_rate = [](const syntax::Select& one) { return time_of_rate(one) != nullptr; };
    // Several rates could end at different times, and could then not be compared.
    if (std::ranges::count_if(tree.selects, is_rate) != 1) return std::nullopt;
    const syntax::Select& select = *std::ranges::find_if(tree.selects, is_rate);
    if (!has_standalone_source(tree, select)) return std::nullopt;
    RateOverTime rate;
    rate.before_ = text.substr(0, tree.end({select.items_end, select.from_end}));
    rate.after_ = text.substr(tree.end({select.items_end, select.where_end}));
    rate.from_ = tree.text({select.items_end, select.from_end});
    rate.condition_ = select.where != nullptr ? concat('(', tree.text(select.where->span), ") AND ") : "";
    rate.time_ = tree.text(time_of_rate(select)->span);
    return rate;
}

std::string RateOverTime::samples() const {
    return concat(from_, " WHERE ", condition_, "coalesce(_value ->> 'flags', 0) = 0");
}

std::string RateOverTime::newest_sample_query(std::string_view more_items) const {
    return concat("SELECT iif(count_if(_value ->> 'temporality' = 'delta') > 0, NULL, max(epoch_ms(", time_, ")))",
                  more_items, ' ', samples());
}

std::string RateOverTime::common_end_query(std::int64_t newest_ms, std::string_view more_items) const {
    const std::string ms = concat("epoch_ms(", time_, ')');
    return concat("SELECT min(last_ms)", more_items, " FROM (SELECT max(", ms, ") AS last_ms, (max(", ms, ") - min(",
                  ms, ")) / nullif(count(*) - 1, 0) AS gap_ms ", samples(), " AND ", time_,
                  " >= ", quote_string(record::format_rfc3339(newest_ms - sample_gap_ms_max)),
                  " GROUP BY otel_series(_value)) WHERE last_ms + gap_ms > ", newest_ms);
}

std::string RateOverTime::query_until(std::int64_t end_ms) const {
    return concat(before_, " WHERE ", condition_, time_, " < ", quote_string(record::format_rfc3339(end_ms)), after_);
}

}  // namespace weir::sql
