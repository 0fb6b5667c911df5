// One join of two inputs in a row view: its kind, its join key, and the key of its result.
#include "base/semantics_rules.h"
#include "sql/rows/planner.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

namespace weir::sql {
namespace {

// A join key may compare so many times the pairs that it may have. That takes apply some seconds.
constexpr std::size_t comparisons_per_pair = 10;
constexpr int since_few_comparisons = since::oversized_elements_left_out;

// A join key has the type of the side that is higher here. Several texts equal one number, as '7' and '07' do, so the
// text must be converted and not the number.
int strictness_of(const std::string& type) {
    const types::Type named = types::type_of(column_of_type({}, type));
    return named == types::Type::any ? 0 : named == types::Type::text && type != some_uuid ? 1 : 2;
}

// A computed number has no declared type, but compares as a column of numbers does.
std::string compared_type(const std::string& type) {
    return type == some_number ? "REAL" : type;
}

// Whether several values of `type` can equal one of `other`, as 3 and '3' from JSON both equal the INTEGER 3.
bool is_converted_for(const std::string& type, const std::string& other) {
    const int own = strictness_of(compared_type(type));
    return type != other && (own == 0 || own < strictness_of(compared_type(other)));
}

// Before SEMANTICS 7, a number in an ANY column equals nothing in a TEXT column.
bool compares_any_with_text(const std::array<TypedTerm, 2>& terms) {
    return terms[0].term.column >= 0 && terms[1].term.column >= 0 &&
           strictness_of(terms[0].type) + strictness_of(terms[1].type) == 1;
}

// Appends the right side's columns, and gives the rows the key that the join's result has.
void append_side(RowRelation& rows, const RowRelation& right, const RowJoin& join) {
    const bool has_both_keys = join.kind == RowJoin::Kind::pairs;
    for (const RowColumn& column : right.columns)
        rows.columns.emplace_back(column).part =
            has_both_keys && column.part >= 0 ? column.part + static_cast<int>(rows.key.size()) : -1;
    if (has_both_keys) std::ranges::copy(right.key, std::back_inserter(rows.key));
    if (join.can_be_alone[0] || join.can_be_alone[1]) rows.key.emplace_back("sides");
}

}  // namespace

Result<std::string> RowViewPlanner::test_of(const RowRelation& rows, const RowConditions& conditions) {
    std::string all;
    for (const RowCondition& one : conditions)
        if (!one.is_applied) all += (all.empty() ? "" : " AND ") + TRY(bind(rows, one.whole.text, Role::condition)).sql;
    return all;
}

void RowViewPlanner::mark_conversions(std::span<const RowRelation> inputs, RowConditions& conditions) {
    if (expressions_.semantics() < since::joins_compare_as_queries) return;
    RowRelation all;
    for (const RowRelation& input : inputs)
        std::ranges::copy(input.columns, std::back_inserter(all.columns));
    for (RowCondition& one : conditions) {
        if (one.sides.empty()) continue;
        const Result<TypedTerm> left = bind(all, one.sides[0].text), right = bind(all, one.sides[1].text);
        if (!left || !right) continue;  // the step that tests it gives the error
        one.is_converted = {is_converted_for(left.value().type, right.value().type),
                            is_converted_for(right.value().type, left.value().type)};
    }
}

Result<TypedTerm> RowViewPlanner::as_compared(const RowRelation& rows, const Placed& value, const std::string& other) {
    using types::Type;
    TypedTerm term = TRY(bind(rows, value));
    if (!is_converted_for(term.type, other)) return term;
    const Type type = types::type_of(column_of_type({}, compared_type(other)));
    if (type == Type::integer || type == Type::real) {
        term = called("weir_json_number", term);
        term.type = some_number;
        return term;
    }
    if (strictness_of(other) == 1) return bind(rows, {concat("CAST(", value.sql, "\n AS TEXT)")});
    return bind(rows, key_look_up(value, term.type, "=", {}, other).value);
}

Result<bool> RowViewPlanner::add_join_key(JoinSides& sides, const Placed& left, const Placed& right,
                                          bool is_whole_key) {
    const std::array<const Placed*, 2> texts{&left, &right};
    std::array<TypedTerm, 2> terms{TRY(bind(sides.rows[0], left)), TRY(bind(sides.rows[1], right))};
    const bool is_as_in_queries = expressions_.semantics() >= since::joins_compare_as_queries;
    const auto type_of_side = [&](std::size_t side) {
        return is_as_in_queries && strictness_of(terms[1 - side].type) < 2 ? compared_type(terms[side].type)
                                                                           : terms[side].type;
    };
    const std::size_t key =
        (is_whole_key && !is_as_in_queries) || strictness_of(type_of_side(1)) >= strictness_of(type_of_side(0)) ? 1 : 0;
    const bool are_untyped = terms[0].type == terms[1].type && strictness_of(compared_type(terms[0].type)) == 0;
    const int column = terms[key].term.column;
    const std::string name = column < 0 ? "" : sides.rows[key].columns[static_cast<std::size_t>(column)].name;
    const std::string type = type_of_side(key);
    KeyLookUp look_up = key_look_up(*texts[1 - key], terms[1 - key].type, "=", name, type);
    if (stored_type(type) == "JSON") look_up_json(look_up, name, true);
    if (!look_up.warning.empty()) plan_.warnings.emplace_back(WarningCode::unmatched_key, look_up.warning);
    if (expressions_.semantics() < since::numbers_equal_text && compares_any_with_text(terms))
        plan_.wrong_results.push_back(concat(
            "the join on ", name, " compares values from JSON with TEXT, and with SEMANTICS ", expressions_.semantics(),
            " the number 7 does not match '7'. To match them, run CREATE OR REPLACE MATERIALIZED VIEW with "
            "SEMANTICS ",
            since::numbers_equal_text, " at its end"));
    if (!is_as_in_queries && is_whole_key && (are_untyped || is_converted_for(terms[1].type, terms[0].type)))
        plan_.wrong_results.push_back(concat(
            "with SEMANTICS ", expressions_.semantics(), ", the join on ", name.empty() ? "an expression" : name,
            " loses rows if an id has several spellings, such as 3 and '3'. To find them all, run CREATE OR REPLACE "
            "MATERIALIZED VIEW with SEMANTICS ",
            since::joins_compare_as_queries, " at its end"));
    terms[1 - key] = TRY(bind(sides.rows[1 - key], look_up.value));
    terms[key] = by_value(terms[key]);
    for (TypedTerm& term : terms)
        if (are_untyped && expressions_.semantics() >= since::members_group_by_value)
            term = called("weir_group_key", term);
    // Such keys are stored as text. Without a prefix, a text could take the place of a number that it does not equal.
    for (TypedTerm& term : terms)
        if (is_as_in_queries && are_untyped)
            term = raw_term(
                concat("CASE typeof(", term.sql, ") WHEN 'text' THEN 't' || ", term.sql, " ELSE ", term.sql, " END"));
    const bool needs_column = key == 0 || (is_as_in_queries && !are_untyped && type != terms[1].type);
    sides.step.keys.push_back(place(sides.maps[0], terms[0]));
    if (needs_column) {  // the step compares in the type of its right column
        sides.maps[1].terms.push_back(terms[1].term);
        sides.maps[1].columns.push_back(new_column({}, type));
    }
    sides.step.right_keys.push_back(needs_column ? sides.maps[1].terms.size() - 1 : place(sides.maps[1], terms[1]));
    return !look_up.is_checked;
}

Result<RowConditions> RowViewPlanner::add_join_keys(JoinSides& sides, RowConditions conditions,
                                                    const std::optional<std::vector<KeyEquality>>& whole_key) {
    std::vector<KeyEquality> equalities = whole_key.value_or(std::vector<KeyEquality>());
    for (std::size_t i = 0; !whole_key && i < conditions.size(); ++i) {
        const std::optional<std::size_t> side = conditions[i].side_of(sides.rows[1]);
        if (side && conditions[i].side_of(sides.rows[0])) equalities.push_back({i, *side});
    }
    for (const KeyEquality& one : equalities) {
        RowCondition& equality = conditions[one.condition];
        if (equality.is_applied) continue;  // all rows that are left have that part of the key
        if (TRY(add_join_key(sides, equality.sides[1 - one.side].text, equality.sides[one.side].text,
                             whole_key.has_value())))
            equality.is_applied = true;
    }
    std::erase_if(conditions, [](const RowCondition& one) { return one.is_applied; });
    return conditions;
}

Status RowViewPlanner::add_join(RowRelation& rows, RowRelation right, JoinType type, RowConditions conditions,
                                const JoinPlace& where) {
    if (rows.is_events || right.is_events) return refuse_joined_events(where.token);
    if (type != JoinType::scalar) mark_conversions(std::array{rows, right}, conditions);
    rows.is_sorted = right.is_sorted =
        rows.is_sorted || (right.is_sorted && type != JoinType::scalar && type != JoinType::exists);
    if (type == JoinType::right || (type == JoinType::inner && !find_whole_key(right, rows, conditions) &&
                                    find_whole_key(rows, right, conditions)))
        std::swap(rows, right);
    const bool is_asof = type == JoinType::asof || type == JoinType::left_asof;
    const bool is_inner = type == JoinType::inner || type == JoinType::asof;
    const bool is_outer = !is_inner && type != JoinType::exists;
    // EXISTS needs no whole key, so it also finds the partners that a conversion to the key's type would miss.
    const bool can_look_up = type != JoinType::full && type != JoinType::exists && !is_asof;
    const auto whole_key = can_look_up ? find_whole_key(right, rows, conditions) : std::nullopt;
    const bool has_no_whole_key = !find_whole_key(right, rows, conditions) && !find_whole_key(rows, right, conditions);
    JoinSides sides{{rows, right}, {all_of(rows), all_of(right)}, {.kind = RowStep::Kind::join}};
    RowConditions rest = TRY(add_join_keys(sides, std::move(conditions), whole_key));
    RowJoin join{.name = where.name,
                 .key_pairs_max = view_.key_pairs_max > 0 ? view_.key_pairs_max : key_pairs_default,
                 .is_many_to_many = has_no_whole_key};
    if (is_asof) {
        join.as_of = TRY(take_as_of(sides, rest, where.token));
    } else if (type == JoinType::exists) {
        if (!rest.empty()) join.kind = RowJoin::Kind::exists;
    } else if (!whole_key) {
        join.kind = RowJoin::Kind::pairs;
        join.can_be_alone = {is_outer, type == JoinType::full};
        join.key_parts = {rows.key.size(), right.key.size()};
    }
    join.counts_passing =
        expressions_.semantics() >= since::range_joins && join.kind != RowJoin::Kind::look_up && !rest.empty();
    if (join.counts_passing) TRY(add_ranges(sides, rest, join));
    add_map(right, {}, std::move(sides.maps[1]));
    add_map(rows, {}, std::move(sides.maps[0]));
    sides.step.inputs = {right.step};
    sides.step.right_schema = right.schema();
    sides.step.join = join;
    if (expressions_.semantics() >= since_few_comparisons) sides.step.count = comparisons_per_pair * join.key_pairs_max;
    add_step(std::move(sides.step), rows);
    const std::size_t first = rows.columns.size();
    append_side(rows, right, join);
    rows.columns.push_back(new_column({}, "INTEGER"));
    const std::string test = TRY(test_of(rows, rest));
    if (join.kind != RowJoin::Kind::look_up) {
        plan_.steps[rows.step].where_sql = test;
        return {};
    }
    // A look-up gives each left row, and tests nothing but the join key.
    Mapping kept = all_of(rows);
    for (std::size_t c = first; is_outer && !test.empty() && c < kept.terms.size(); ++c)
        kept.terms[c] = {-1, concat("CASE WHEN ", test, " THEN ", quoted_name(rows.columns[c].id), " END")};
    const std::string has_partner = quoted_name(rows.columns.back().id) + (test.empty() ? "" : " AND " + test);
    add_map(rows, is_inner ? has_partner : "", std::move(kept));
    return {};
}

Result<std::string> RowViewPlanner::add_exists(RowRelation& rows, RowRelation right, RowConditions conditions,
                                               const JoinPlace& where) {
    std::erase_if(conditions, [](const RowCondition& one) { return one.is_applied; });
    Mapping read;
    std::vector<bool> has_part(right.key.size());
    for (std::size_t c = 0; c < right.columns.size(); ++c) {
        const RowColumn& column = right.columns[c];
        if (std::ranges::none_of(conditions, [&](const RowCondition& one) { return one.whole.reads(column); }))
            continue;
        read.terms.push_back({static_cast<int>(c)});
        read.columns.push_back(column);
        if (column.part >= 0) has_part[static_cast<std::size_t>(column.part)] = true;
    }
    add_map(right, {}, std::move(read));
    if (right.is_events || std::ranges::count(has_part, false) > 0) add_distinct(right);
    TRY(add_join(rows, std::move(right), JoinType::exists, std::move(conditions), where));
    return quoted_name(rows.columns.back().id) + " IS NOT NULL";
}

Error RowViewPlanner::refuse_joined_events(std::size_t token) const {
    return refuse_events(
        refuse(token, concat("this view cannot join a stream's events",
                             expressions_.semantics() >= since::events_grouped_first
                                 ? " unless it groups the result: write SELECT DISTINCT, or GROUP BY all its columns "
                                   "and add count(*)"
                                 : ": first group them in a subquery",
                             "; or keep only recent events with WHERE ts > now() - 1h. CREATE STREAM ... AS SELECT can "
                             "join events to a table, or to events that are close in time")));
}

}  // namespace weir::sql
