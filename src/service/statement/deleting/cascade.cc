// CASCADE behind a join: the part of DeleteSearch that finds the partners of the rows that a DELETE removes.
//
// A flow has the values that a joined row had at the time, and a LEFT JOIN adds NULLs of its own. So the DELETE's
// condition can match rows of the flow whose partners stay, or never existed.
#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "statement/deleting/delete_search.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::statement {
namespace {

// Replaces each ? by ?N, so that a query can contain the condition more than once.
std::string with_parameter_numbers(std::string condition) {
    const std::string written = condition;
    const auto parsed = syntax::read_expression(written, syntax::Grammar::weir);
    if (!parsed) return condition;
    std::map<std::size_t, std::uint32_t, std::greater<>> numbers;  // by position
    for (const syntax::Expr& part : parsed.value().tree.exprs)
        if (part.kind == syntax::Kind::parameter && part.text == "?")
            numbers[parsed.value().tokens[part.token].end()] = part.number;
    for (const auto& [position, number] : numbers)
        condition.insert(position, std::to_string(number));
    return condition;
}

// Whether the condition selects particular values, as =, IN and LIKE do, and not a range or the opposite of a test.
// Recurses as deep as the parser allows.
bool picks_values(const syntax::Expr& written) {
    using syntax::Kind, syntax::Op;
    const syntax::Expr& test = written.bare();
    const auto picks = [](const syntax::Expr* part) { return picks_values(*part); };
    if (test.kind == Kind::all_of) return std::ranges::any_of(test.args, picks);
    if (test.kind == Kind::any_of) return std::ranges::all_of(test.args, picks);
    if (test.is_negated) return false;
    return test.kind == Kind::in_list || test.kind == Kind::in_query || test.kind == Kind::exists ||
           test.is_call("search") || test.op == Op::equal || test.op == Op::is || test.op == Op::like ||
           test.op == Op::glob || test.op == Op::regexp;
}

std::vector<std::string> key_columns_of(const record::Stream& target) {
    std::vector<std::string> names;
    for (const int column : target.primary_key)
        names.push_back(target.schema.columns.at(static_cast<std::size_t>(column)).name);
    return names;
}

std::string qualified_list(const std::string& qualifier, std::vector<std::string> columns) {
    for (std::string& column : columns)
        column = concat(sql::quoted_name(qualifier), '.', sql::quoted_name(column));
    return join_with(columns, ", ");
}

}  // namespace

Result<bool> DeleteSearch::has_match(ObjectId relation, const std::string& table, const std::string& after) {
    const ObjectId before = std::exchange(relation_, relation);
    bool is_found = false;
    const Status found = select("SELECT 1" + from(table), after + " LIMIT 1", [&](const auto&) { is_found = true; });
    relation_ = before;
    TRY(Status(found));
    return is_found;
}

// Whether the condition selects particular values, and does not match the NULLs that a LEFT JOIN adds.
Result<bool> DeleteSearch::names_values(const record::Stream& target) {
    const auto parsed = syntax::read_expression(deletion_.where.text, syntax::Grammar::weir);
    if (!parsed || !picks_values(*parsed.value().root)) return false;
    const Result<bool> matches_nulls =
        has_match(target.id, concat("(SELECT t.* FROM (SELECT 1) LEFT JOIN (SELECT * FROM ",
                                    sql::quoted_name(target.name), " LIMIT 0) AS t ON TRUE)"));
    if (!matches_nulls && !is_unfit(matches_nulls.error())) return matches_nulls.error();
    return !matches_nulls || !matches_nulls.value();
}

// Whether the condition matches only partners of deleted rows, as far as the target's history tells.
Result<bool> DeleteSearch::is_exact_without_key(const record::Stream& target, Passage passage) {
    const std::string name = sql::quoted_name(target.name);
    if (passage == Passage::joined) {
        // Events never change. If a table loses all its rows, every partner was a deleted row.
        if (!target.is_table() || !TRY(has_match(target.id, name, " IS NOT TRUE"))) return true;
    }
    if (!TRY(names_values(target))) return false;
    if (!target.is_table() || target.view) return true;
    const std::string key = qualified_list(deletion_.qualifier(), key_columns_of(target));
    return !TRY(has_match(target.id, sql::quoted_name(concat(target.name, apply::changes_suffix)),
                          concat(" AND (", key, ") IN (SELECT ", key, from(name), '(',
                                 with_parameter_numbers(deletion_.condition), ") IS NOT TRUE)")));
}

// A table's history can lose the proof that a remaining row once matched: it expires, and the same DELETE erases it.
// That matters if the condition reads a column whose values many rows share, such as a plan. The flow may then still
// have the proof, in a column that tells rows apart, such as an address. Without such a column, this adds a doubt.
Result<bool> DeleteSearch::matches_remaining_partner(const record::Stream& target, const record::Stream& flow,
                                                     const ColumnOrigins& origins) {
    if (!target.is_table() || target.view) return false;
    const std::string name = sql::quoted_name(target.name);
    const std::string changes = sql::quoted_name(concat(target.name, apply::changes_suffix));
    std::vector<std::string> copies, tests;
    for (const record::Column& own : flow.schema.columns) {
        if (origins.of(own.name).empty()) continue;
        const std::string column = sql::quoted_name(origins.of(own.name));
        copies.push_back(own.name);
        tests.push_back(concat("count(DISTINCT ", column, ") * 10 >= count(", column, ") * 9"));
    }
    if (copies.empty() || !TRY(has_match(target.id, name, " IS NOT TRUE"))) return false;
    std::vector<std::string> identifying;  // nine in ten of their values are distinct
    bool reads_shared = false;
    TRY(look(concat("SELECT ", join_with(tests, ", "), " FROM ", name), [&](const auto& row) {
        for (std::size_t c = 0; c < copies.size(); ++c) {
            if (row[c].integer != 0) identifying.push_back(copies[c]);
            reads_shared |= row[c].integer == 0 && names_.contains(origins.of(copies[c]));
        }
    }));
    if (!reads_shared) return false;

    const std::string condition = concat('(', with_parameter_numbers(deletion_.condition), ')');
    for (const std::string& copy : identifying) {
        const std::string value = qualified_list(deletion_.qualifier(), {origins.of(copy)});
        const auto is_in = [&](const std::string& table, std::string_view test) {
            return concat('(', qualified_list(deletion_.qualifier(), {copy}), " IN (SELECT ", value, from(table),
                          condition, test, "))");
        };
        if (TRY(has_match(flow.id, sql::quoted_name(flow.name),
                          concat(" AND ", is_in(name, " IS NOT TRUE"), " AND ", is_in(name, ""), " IS NOT TRUE AND ",
                                 is_in(changes, ""), " IS NOT TRUE"))))
            return true;
    }
    if (!identifying.empty()) return false;

    bool is_whole = false;
    TRY(look(concat("SELECT min(is_whole) FROM (SELECT count(*) > max(_offset) AS is_whole FROM ", changes,
                    " GROUP BY _partition)"),
             [&is_whole](const auto& row) { is_whole = row[0].integer != 0; }));
    if (!is_whole && !deletion_.allows_stale && TRY(has_match(flow.id, sql::quoted_name(flow.name))))
        add_once(
            warnings_ ? *warnings_ : warnings_.emplace(),
            {WarningCode::unknown_partner,
             concat("CASCADE deletes all that matches in ", flow.name, ", even if it was joined with a row of ",
                    target.name, " that has other values by now. ", flow.name, " lacks the key, and the history of ",
                    target.name, " is incomplete. To avoid that, select the key in ", flow.name,
                    ". To accept it, add ALLOW STALE after the condition")});
    return false;
}

Result<bool> DeleteSearch::had_other_values(const record::Stream& target) {
    if (!target.is_table() || target.view) return false;
    const std::string key = qualified_list(deletion_.qualifier(), key_columns_of(target));
    return has_match(target.id, sql::quoted_name(concat(target.name, apply::changes_suffix)),
                     concat(" IS NOT TRUE AND (", key, ") IN (SELECT ", key, from(sql::quoted_name(target.name)), '(',
                            with_parameter_numbers(deletion_.condition), "))"));
}

Result<std::string> DeleteSearch::follow_join(const record::Stream& target, const record::Stream& flow,
                                              const ColumnOrigins& origins, Status meaning) {
    const bool is_behind_join = origins.passage == Passage::joined || origins.passage == Passage::padded;
    if (!meaning && (!is_behind_join || !is_unfit(meaning.error()))) return std::move(meaning).error();
    if (!is_behind_join) return std::string();
    const std::vector<std::string> key = key_columns_of(target);
    std::vector<std::string> kept_key;
    for (const std::string& part : key) {
        const auto repeats_it = [&](const record::Column& own) { return same_text(origins.of(own.name), part); };
        const auto own = std::ranges::find_if(flow.schema.columns, repeats_it);
        if (own != flow.schema.columns.end()) kept_key.push_back(own->name);
    }
    const bool keeps_key = !key.empty() && kept_key.size() == key.size();
    const bool copies_values = std::ranges::any_of(flow.schema.columns, [&](const record::Column& own) {
        return !origins.of(own.name).empty() && sql::find_named(key, origins.of(own.name)) == nullptr;
    });
    // A flow that only filters by the target has nothing of it to erase.
    if (!meaning && !(keeps_key && copies_values)) return meaning.error();
    if (!keeps_key) {
        if (TRY(is_exact_without_key(target, origins.passage)) &&
            !TRY(matches_remaining_partner(target, flow, origins)))
            return std::string(TRY(had_other_values(target))
                                   ? concat("not reached: the values that a deleted row had earlier, which do not "
                                            "match the condition. DELETE them FROM ",
                                            sql::quoted_if_needed(flow.name))
                                   : "");
        return make_error(Errc::invalid_argument, "it does not keep the key of ", target.name,
                          ", and the condition may also match rows that were not joined with a deleted one. Name the "
                          "values to erase, or DELETE FROM ",
                          sql::quoted_if_needed(flow.name));
    }
    const std::string own_key = concat('(', qualified_list(deletion_.qualifier(), kept_key), ')');
    const std::string keys =
        concat("SELECT ", qualified_list(deletion_.qualifier(), key), from(sql::quoted_name(target.name)));
    std::string partners = concat(own_key, " IN (", keys, '(', with_parameter_numbers(deletion_.condition), "))");
    // An earlier DELETE may have removed the row, and left the flow as it was.
    if (meaning && TRY(names_values(target)))
        append_all(partners, " OR (", with_parameter_numbers(condition()), ") AND ", own_key, " NOT IN (", keys,
                   "TRUE)");
    std::int64_t left = 0;
    if (meaning)
        TRY(select("SELECT count(*)" + from(sql::quoted_name(flow.name)), " AND (" + partners + ") IS NOT TRUE",
                   [&left](const auto& row) { left = row[0].integer; }));
    FlowCondition& own = flow_conditions_[flow.id];
    own.text = std::move(partners);
    for (const std::string& column : kept_key)
        own.names.insert(lower_ascii(column));
    if (left == 0) return std::string();
    return concat("not reached: ", left, " that match the condition, but were not joined with a deleted row");
}

}  // namespace weir::statement
