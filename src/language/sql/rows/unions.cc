// UNION and UNION ALL in a row view.
#include "base/semantics_rules.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "sql/rows/planner.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

// Returns the type of a column that has values of both types. nullopt: there is none.
std::optional<std::string> united_type(const std::string& first, const std::string& second) {
    const std::string a = stored_type(first), b = stored_type(second);
    if (a == b) return first == second ? first : a;
    const auto are_among = [&](std::initializer_list<std::string_view> names) {
        return std::ranges::count(names, a) > 0 && std::ranges::count(names, b) > 0;
    };
    if (are_among({"TEXT", some_text, some_uuid})) return std::string(some_text);
    if (are_among({"INTEGER", some_days})) return std::string(some_days);
    if (are_among({"INTEGER", "BOOLEAN"})) return "INTEGER";
    if (are_among({"INTEGER", "REAL", some_number, some_days, real_days})) return std::string(some_number);
    if (are_among({"TIMESTAMP", record::microseconds_type})) return std::string(record::microseconds_type);
    const auto digits_of = [](const std::string& type) {
        return type == "INTEGER" || type == some_days ? record::DecimalType{0, 0} : record::DecimalType::named(type);
    };
    const std::optional<record::DecimalType> one = digits_of(a), other = digits_of(b);
    if (!one || !other) return std::nullopt;
    return record::DecimalType{0, std::max(one->scale, other->scale)}.name();
}

// Returns the item that gives this column. Null: the SELECT has a star.
const syntax::Expr* item_of_column(const syntax::Select& select, std::size_t column) {
    const auto is_star = [](const syntax::Item& item) { return item.value == nullptr; };
    return std::ranges::any_of(select.items, is_star) ? nullptr : &select.items[column].value->bare();
}

// Whether the same columns show the whole key of each.
bool have_one_key(const std::vector<RowRelation>& all) {
    return std::ranges::all_of(all, [&all](const RowRelation& rows) {
        bool is_shown = rows.key.size() == all[0].key.size();
        for (std::size_t part = 0; part < rows.key.size(); ++part)
            is_shown = is_shown && std::ranges::count(rows.columns, static_cast<int>(part), &RowColumn::part) > 0;
        return is_shown && std::ranges::equal(rows.columns, all[0].columns, {}, &RowColumn::part, &RowColumn::part);
    });
}

}  // namespace

Result<std::string> RowViewPlanner::union_type(const syntax::Query& query, const std::vector<RowRelation>& all,
                                               std::size_t column) const {
    std::optional<std::string> type;
    for (std::size_t s = 0; s < all.size(); ++s) {
        const Expr* item = item_of_column(*query.selects[s], column);
        if (item != nullptr && item->kind == syntax::Kind::null) continue;
        const std::string own = all[s].columns[column].type, before = type.value_or(own);
        type = united_type(before, own);
        if (type) continue;
        const auto name_of = [](const std::string& one) { return column_of_type({}, one).declared_type(); };
        return refuse(item != nullptr ? item->span.first : query.selects[s]->span.first,
                      concat("column ", all[0].columns[column].name, " is ", name_of(own), " here, and ",
                             name_of(before), " in an earlier SELECT: CAST one of them"));
    }
    return type.value_or("");
}

Result<bool> RowViewPlanner::check_compounds(const syntax::Query& query) const {
    using syntax::Compound;
    const bool is_distinct = query.selects.back()->compound == Compound::union_distinct;
    for (const syntax::Select* select : std::span(query.selects).subspan(1)) {
        const std::size_t at = select->span.first - 1;
        if (select->compound == Compound::intersect || select->compound == Compound::except)
            return refuse(at, "a view has no INTERSECT or EXCEPT: use SELECT DISTINCT with EXISTS or NOT EXISTS");
        if (select->compound == Compound::union_all) {
            TRY(require(since::wider_select, at, "UNION ALL in a view"));
            continue;
        }
        TRY(require(since::full_select, at, "UNION without ALL in a view"));
        if (!is_distinct)
            return refuse(at, "before UNION ALL, put a UNION into a subquery: SELECT * FROM (... UNION ...) UNION ALL");
    }
    return is_distinct;
}

Result<RowRelation> RowViewPlanner::plan_union(const syntax::Query& query, const WithNames& with) {
    const bool is_distinct = TRY(check_compounds(query));
    std::vector<RowRelation> all;
    for (const syntax::Select* select : query.selects) {
        const std::size_t at = select->span.first;
        if (all.size() == selects_max) return refuse(at, "a UNION ALL has at most 16 SELECTs");
        RowRelation& rows = all.emplace_back(TRY(plan_query({.span = query.span, .selects = {select}}, with, {})));
        if (is_distinct && rows.is_events) add_distinct(rows);
        if (rows.columns.size() != all[0].columns.size())
            return cursor_.error(at,
                                 concat("the first SELECT has ", all[0].columns.size(), " columns, and this one has ",
                                        rows.columns.size(), ": add NULL for those that one lacks"));
        if (rows.is_events)
            return refuse_events(
                refuse(at,
                       "a view cannot unite a stream's events: group them in this SELECT, or keep only those with "
                       "WHERE ts > now() - 1h. CREATE STREAM ... AS SELECT takes UNION ALL of streams"));
    }
    if (query.limit != nullptr)
        return refuse(query.limit->token,
                      "for the first rows, write SELECT * FROM (... UNION ALL ...) ORDER BY x LIMIT n");
    if (!query.order_by.empty())
        plan_.warnings.emplace_back(
            WarningCode::flow_behavior,
            "ORDER BY is ignored, because the rows of a view have no order: sort when you query it");
    std::vector<std::string> united(all[0].columns.size());
    for (std::size_t c = 0; c < united.size(); ++c)
        united[c] = TRY(union_type(query, all, c));
    for (RowRelation& rows : all) {
        Mapping map = all_of(rows);
        for (std::size_t c = 0; c < united.size(); ++c) {
            RowColumn& column = map.columns[c];
            const std::string own = quoted_name(column.id);
            const std::string converted = value_for_column(column_of_type({}, united[c]), column.type, own);
            if (converted != own) map.terms[c] = {-1, converted};
            if (converted != own) column.part = -1;
            column.type = united[c];
        }
        add_map(rows, {}, std::move(map));
    }
    // Otherwise each SELECT has parts of its own, which are NULL in the rows of the others. So a part has one type.
    const bool shares_key = have_one_key(all);
    RowStep unite{.kind = RowStep::Kind::unite};
    std::vector<std::string> key{"branch"};
    for (const RowRelation& rows : all) {
        if (&rows != all.data()) unite.inputs.push_back(rows.step);
        if (!shares_key) unite.key_parts.push_back(rows.key.size());
        if (!shares_key || &rows == all.data()) key.insert(key.end(), rows.key.begin(), rows.key.end());
    }
    RowRelation rows = std::move(all[0]);
    add_step(std::move(unite), rows);
    rows.key = std::move(key);
    for (RowColumn& column : rows.columns)
        column.part = shares_key && column.part >= 0 ? column.part + 1 : -1;
    if (!is_distinct) return rows;
    Mapping values = all_of(rows);
    for (std::size_t c = 0; c < united.size(); ++c)
        values.terms[c] = by_value({values.terms[c], united[c], quoted_name(rows.columns[c].id)}).term;
    add_map(rows, {}, std::move(values));
    add_distinct(rows);
    return rows;
}

}  // namespace weir::sql
