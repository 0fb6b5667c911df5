#include "statement/warnings/both_readings.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/search.h"
#include "binder/tokens.h"
#include "statement/reading/plain_views.h"
#include "statement/warnings/doubts.h"
#include "statement/writing/composed_query.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

namespace weir::statement {
namespace {

const sql::RowChange* change_with_condition(const sql::Statement& statement) {
    if (const auto* deletion = std::get_if<sql::DeleteRows>(&statement)) return deletion;
    const auto* update = std::get_if<sql::Update>(&statement);
    return update != nullptr && !update->selection && !update->where.text.empty() ? update : nullptr;
}

// Returns a part of the statement with the numbers of its parameters, so that it can be repeated.
std::string with_parameter_numbers(const sql::RowChange& change, const sql::WrittenExpression& part) {
    ComposedQuery numbered(change);
    numbered.add(part);
    return numbered.text();
}

// Turns `query`, which counts the matches and has the target last in its FROM, into a condition for the statement. If
// `is_direct` is false, the readings also differ outside of WHERE, so the condition includes the query's views and
// joins.
Result<std::string> condition_of_matches(const std::string& query, bool is_direct) {
    const auto parsed = TRY(syntax::read_query(query, syntax::Grammar::weir));
    const syntax::Select& select = *parsed.root->selects[0];
    std::string where(parsed.tree.text(select.where->span));
    if (is_direct) return where;
    const bool joins = select.from.size() > 1;
    return concat("EXISTS (", parsed.tree.text({0, select.span.first + 1}), " 1 ",
                  joins ? parsed.tree.text({select.items_end, select.from.back().join_span.first}) : "", " WHERE ",
                  where, ")");
}

Result<std::string> all_but_where(const std::string& query) {
    const auto parsed = TRY(syntax::read_query(query, syntax::Grammar::weir));
    return std::string(parsed.tree.text({0, parsed.root->selects[0]->from_end}));
}

Result<std::int64_t> count_matches(const Run& run, const std::string& query) {
    Request request = run.request;
    request.on_read = nullptr;
    request.worst_health.reset();
    std::size_t used = 0;
    const auto parsed = TRY(syntax::read_query(query, syntax::Grammar::weir));
    for (const syntax::Expr& expr : parsed.tree.exprs)
        if (expr.kind == syntax::Kind::parameter) used = std::max<std::size_t>(used, expr.number);
    request.parameters.resize(std::min(request.parameters.size(), used));
    std::int64_t count = 0;
    EachRow rows([&count](const std::vector<store::Value>& row) { count = row[0].integer; },
                 [&run] { return !run.context.stopping && run.sink.wanted(); });
    const auto counted = read_rows({run.context, run.caller, request, rows}, run.context.queries, query, rows);
    if (counted) return count;
    Error error = counted.error();
    error.position = -1;
    return error;
}

// A query with its plain views and its searches written out.
struct Readings {
    std::string present;
    std::vector<std::string> earlier;  // none: the readings are the same
};

Result<Readings> readings_of(const Run& run, const std::string& query, bool deletes) {
    Readings readings;
    const auto expanded = ExpandedQuery::make(run, query);
    if (!expanded) return readings;  // the statement itself reports each error
    const sql::Placed whole{expanded.value() ? expanded.value()->text() : query};
    if (lower_ascii(whole.sql).find("search") == std::string::npos) return readings;

    std::vector<sql::Argument> arguments;  // an UPDATE can search for a parameter
    for (const query::OwnedValue& value : run.request.parameters)
        arguments.push_back({value.text, true});
    std::vector<std::string>& earlier = readings.earlier;
    TRY(with_shapes(run, [&](const sql::FindShape& find) {
        const auto written = [&](sql::AddedDigits digits, sql::Periods periods) {
            const auto searches = sql::write_searches(whole, find, false, digits, periods, arguments);
            return searches ? searches.value().text.sql : "";
        };
        readings.present = written(sql::AddedDigits::skipped, sql::Periods::whole);
        if (readings.present.empty() || readings.present == written(sql::AddedDigits::skipped, sql::Periods::as_text))
            return;
        earlier = {written(sql::AddedDigits::skipped, sql::Periods::unwarned)};
        // A DELETE has always needed a match both with and without the added digits.
        if (deletes) earlier.push_back(written(sql::AddedDigits::searched, sql::Periods::unwarned));
        earlier.erase(std::unique(earlier.begin(), earlier.end()), earlier.end());
    }));
    if (!earlier.empty() && earlier[0].empty())
        return Error{Errc::invalid_argument, "in a DELETE or UPDATE, write the dates of this search with their days"};
    return readings;
}

Warning doubt_of_periods(std::string_view effect) {
    return {WarningCode::changed_meaning,
            concat("a year or a month in a search means its whole period, which earlier versions read otherwise. This "
                   "statement ",
                   effect, "; write the dates with their days, as in [2026-01-01 TO 2026-03-31]")};
}

// Returns a doubt if SET gives a row another value than it would in the earlier reading.
Result<Warnings> doubts_of_values(const Run& run, const sql::Update& update) {
    ComposedQuery values(update);
    values.add("SELECT ", sql::quoted_name(update.qualifier()), ".*");
    bool may_search = false;
    for (const sql::Assignment& assignment : update.assignments) {
        const auto reads = [](const sql::Token& name) { return name.is_one_of({"search", "select"}); };
        if (std::ranges::none_of(sql::names_in(assignment.value.text), reads)) continue;
        values.add(", (", assignment.value, ")");
        may_search = true;
    }
    if (!may_search) return Warnings();
    values.add_matches(sql::quoted_name(update.name));
    const Readings readings = TRY(readings_of(run, values.text(), false));
    if (readings.earlier.empty()) return Warnings();
    const std::int64_t count = TRY(count_matches(run, concat("SELECT count(*) FROM (SELECT * FROM (", readings.present,
                                                             ") EXCEPT SELECT * FROM (", readings.earlier[0], "))")));
    if (count == 0) return Warnings();
    return Warnings{doubt_of_periods(concat("gives ", people_count_of(count, "row"), " another value than before"))};
}

Result<std::optional<NarrowedChange>> narrowed_condition(const Run& run, const sql::Statement& statement) {
    const std::optional<NarrowedChange> same;
    const sql::RowChange* change = change_with_condition(statement);
    if (change == nullptr) return same;
    ComposedQuery matches(*change);
    matches.add("SELECT count(*)");
    matches.add_matches(sql::quoted_name(change->name));
    const auto [present, earlier] =
        TRY(readings_of(run, matches.text(), std::holds_alternative<sql::DeleteRows>(statement)));
    if (earlier.empty()) return same;

    const bool is_direct = TRY(all_but_where(present)) == TRY(all_but_where(earlier[0]));
    std::string also;
    for (const std::string& query : earlier)
        append_all(also, " AND ", TRY(condition_of_matches(query, is_direct)));
    NarrowedChange narrowed;
    const std::int64_t now = TRY(count_matches(run, matches.text()));
    const std::int64_t before = TRY(count_matches(run, earlier[0]));
    const std::int64_t both = TRY(count_matches(run, matches.text() + also));
    if (now != both || before != both)
        narrowed.doubts.push_back(doubt_of_periods(
            concat("takes only the ", people_count_of(both, "row"), " of both readings, and a SELECT shows ", now)));
    const sql::WrittenExpression all{run.request.text, 0};
    narrowed.text = concat(with_parameter_numbers(*change, all.between(0, change->where.position)), "(",
                           with_parameter_numbers(*change, change->where), ")", also,
                           with_parameter_numbers(*change, all.between(change->where.end(), all.end())));
    return std::optional(std::move(narrowed));
}

}  // namespace

Result<std::optional<NarrowedChange>> with_both_readings(const Run& run, const sql::Statement& statement) {
    std::optional<NarrowedChange> change = TRY(narrowed_condition(run, statement));
    const auto* update = std::get_if<sql::Update>(&statement);
    if (update != nullptr && !update->selection && (!change || change->doubts.empty())) {
        Warnings doubts = TRY(doubts_of_values(run, *update));
        if (!doubts.empty()) change = {change ? change->text : run.request.text, std::move(doubts)};
    }
    if (change) TRY(check_change(run.context, run.caller, run.request, change->doubts));
    return change;
}

}  // namespace weir::statement
