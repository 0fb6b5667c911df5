#include "planner/customer_steps.h"

#include "base/check.h"
#include "planner/flow_plan.h"
#include "sql/customer_clause.h"
#include "sql/flow_searches.h"
#include "syntax/parser.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

using OwnerColumns = std::set<std::size_t>;

// Who owns the rows of a step. Unless the rows are common, each row comes from one customer's rows.
struct Ownership {
    bool is_common = true;
    OwnerColumns owners = {};  // the columns that name that customer; none: the steps have left them out
    sql::CustomerType type = sql::CustomerType::text;
    std::string relation = {}, column = {};  // the origin of the customer column, for messages

    bool has(int index) const { return index >= 0 && owners.contains(static_cast<std::size_t>(index)); }
    Ownership with(OwnerColumns others) const { return {is_common, std::move(others), type, relation, column}; }
    // Returns the ownership of rows whose column c is a copy of the present column picked[c].
    Ownership picking(const auto& picked) const {
        OwnerColumns kept;
        for (std::size_t c = 0; c < picked.size(); ++c)
            if (has(static_cast<int>(picked[c]))) kept.insert(c);
        return with(std::move(kept));
    }
    Ownership moved_by(std::size_t places) const {
        OwnerColumns moved;
        for (const std::size_t owner : owners)
            moved.insert(owner + places);
        return with(std::move(moved));
    }
};

Error mixes(const auto&... parts) {
    return make_error(Errc::invalid_argument, parts...);
}

Result<Ownership> ownership_of(const record::Stream& input, const FindAccess& find_access) {
    const CustomerAccess access = find_access(input);
    if (access.kind == CustomerAccess::Kind::common) return Ownership{.relation = input.name};
    const int index = access.is_open() ? input.schema.column(access.column) : -1;
    const auto owner = static_cast<std::size_t>(index);
    const auto type = index < 0 ? std::nullopt : sql::customer_type(input.schema.columns[owner]);
    if (!type) return mixes("it reads ", input.name, ", which is closed to customers");
    return Ownership{false, {owner}, *type, input.name, access.column};
}

// What a join guarantees of each row that comes out of it. Columns count across both sides.
struct JoinFacts {
    std::vector<std::pair<int, int>> equal = {};  // columns that are equal wherever there is a right row
    bool has_right = false;                       // every result row has a right row
    bool has_left = true;
    bool picks_partner = false;  // the join picks one of several right rows by a criterion other than `equal`
};

// The column numbers of `right` must already be shifted past the columns of `left`. Error messages begin with `step`.
Result<Ownership> joined_ownership(const Ownership& left, const Ownership& right, const JoinFacts& facts,
                                   const std::string& step) {
    if (left.is_common && right.is_common) return left;
    if (!facts.has_left) return mixes(step, " is a FULL JOIN, whose rows have their customer on either side");
    if (right.is_common) return left;
    if (left.is_common) {
        if (facts.has_right && !facts.picks_partner) return right;
        return mixes(step, " lets the rows of ", right.relation, " decide about common rows of ", left.relation,
                     ": read ", right.relation, " first, or use an inner join");
    }
    if (left.type != right.type)
        return mixes(step, " joins ", right.relation, ", whose ", right.column, " has another type than ", left.column,
                     " of ", left.relation);
    const bool is_matched = std::ranges::any_of(facts.equal, [&](const auto& pair) {
        return (left.has(pair.first) && right.has(pair.second)) || (left.has(pair.second) && right.has(pair.first));
    });
    // A plan does not have the aliases that tell two uses of one relation apart.
    const std::string equality =
        left.relation == right.relation
            ? concat("an equality of ", right.column, " on both sides")
            : concat(right.relation, '.', right.column, " = ", left.relation, '.', left.column);
    if (!is_matched)
        return mixes(step, " joins ", right.relation, " without ", right.column, ": it needs ", equality,
                     facts.picks_partner ? " in its key" : ", joined to its other conditions by AND");
    Ownership both = left;
    if (facts.has_right) both.owners.insert(right.owners.begin(), right.owners.end());
    return both;
}

Result<Ownership> united_ownership(const Ownership& first, const Ownership& next, const std::string& step) {
    if (first.is_common && next.is_common) return first;
    const Ownership& named = first.is_common ? next : first;
    OwnerColumns shared;
    for (const std::size_t owner : first.owners)
        if (next.owners.contains(owner) && first.type == next.type) shared.insert(owner);
    if (shared.empty())
        return mixes(step, " needs the customer's column, such as ", named.column,
                     ", in the same place and of the same type in each SELECT");
    return named.with(std::move(shared));
}

// ---- Views over rows

// What the planner's SQL says about the columns of `schema`.
class PrintedTests {
  public:
    explicit PrintedTests(const record::Schema& schema) : schema_(schema) {}

    // Notes the terms of a condition that are a column, or an equality of two.
    void add(const std::string& condition) {
        if (condition.empty()) return;
        if (const auto parsed = syntax::read_expression(condition, syntax::Grammar::sqlite)) add(*parsed.value().root);
    }
    // Like add(), for the test in CASE WHEN test THEN column END. Returns false if the term has another form.
    bool add_guard(const std::string& term) {
        const auto parsed = syntax::read_expression(term, syntax::Grammar::sqlite);
        if (!parsed) return false;
        const syntax::Expr& choice = parsed.value().root->bare();
        if (choice.kind != syntax::Kind::choice || choice.has_subject || choice.args.size() != 2) return false;
        add(*choice.args[0]);
        return column_of(*choice.args[1]) >= 0;
    }

    std::vector<std::pair<int, int>> equal;
    std::set<int> true_columns;

  private:
    int column_of(const syntax::Expr& written) const {
        const syntax::Expr& expr = written.bare();
        return expr.kind == syntax::Kind::column && expr.path.size() == 1 ? schema_.column(expr.path[0].text) : -1;
    }
    void add(const syntax::Expr& condition) {
        for (const syntax::Expr* test : syntax::conjuncts(&condition)) {
            true_columns.insert(column_of(*test));
            if (test->is(syntax::Op::equal) && !test->is_negated)
                equal.emplace_back(column_of(*test->args[0]), column_of(*test->args[1]));
        }
    }

    const record::Schema& schema_;
};

// A look-up tests only its key. The map step that reads the look-up has the rest of the ON condition. For an inner
// join, the map filters by that condition. For an outer join, it makes each right column NULL unless the condition
// holds.
void add_facts_of_reader(const sql::RowStep& map, int first_right, int partner, JoinFacts& facts) {
    PrintedTests where(map.schema);
    where.add(map.where_sql);
    facts.has_right = facts.has_right || where.true_columns.contains(partner);
    if (facts.picks_partner) return;
    facts.equal.insert(facts.equal.end(), where.equal.begin(), where.equal.end());
    if (!map.where_sql.empty()) return;
    std::optional<std::vector<std::pair<int, int>>> of_all;
    for (const sql::RowTerm& term : map.terms) {
        if (term.column >= 0 && term.column < first_right) continue;
        PrintedTests guard(map.schema);
        if (term.column >= 0 || !guard.add_guard(term.sql) || (of_all && *of_all != guard.equal)) return;
        of_all = guard.equal;
    }
    if (of_all) facts.equal.insert(facts.equal.end(), of_all->begin(), of_all->end());
}

JoinFacts facts_of_join(const std::vector<sql::RowStep>& steps, std::size_t at) {
    const sql::RowStep& step = steps[at];
    const bool has_pairs = step.join.kind == sql::RowJoin::Kind::pairs;
    JoinFacts facts{.has_right = has_pairs && !step.join.can_be_alone[0],
                    .has_left = !has_pairs || !step.join.can_be_alone[1],
                    .picks_partner = step.join.as_of.has_value() || step.join.kind == sql::RowJoin::Kind::exists};
    const auto first_right = static_cast<int>(step.schema.columns.size());
    CHECK(step.keys.size() == step.right_keys.size());
    for (std::size_t k = 0; k < step.keys.size(); ++k)
        facts.equal.emplace_back(static_cast<int>(step.keys[k]), first_right + static_cast<int>(step.right_keys[k]));
    // The rows of an outer join of pairs show in their keys how many partners there were.
    if (has_pairs && !facts.has_right) return facts;
    const int partner = first_right + static_cast<int>(step.right_schema.columns.size());
    for (const sql::RowStep& reader : steps)
        if (reader.kind == sql::RowStep::Kind::map && reader.inputs[0] == at)
            add_facts_of_reader(reader, first_right, partner, facts);
    return facts;
}

// `before` has the result of each earlier step.
Result<Ownership> ownership_of_step(const std::vector<sql::RowStep>& steps, const std::vector<Ownership>& before,
                                    const FindAccess& access) {
    using Kind = sql::RowStep::Kind;
    const sql::RowStep& step = steps[before.size()];
    const std::string name = concat("step ", before.size() + 1);
    const Ownership input =
        step.kind == Kind::source ? TRY(ownership_of(*step.source, access)) : before[step.inputs[0]];
    const bool has_key = input.is_common || !input.picking(step.keys).owners.empty();
    switch (step.kind) {
        case Kind::source:
            return input.picking(step.columns);
        case Kind::map: {
            std::vector<int> copied(step.terms.size());
            std::ranges::transform(step.terms, copied.begin(), &sql::RowTerm::column);
            return input.picking(copied);
        }
        case Kind::group:
            if (has_key) return input.picking(step.keys);
            return mixes(name, " groups the rows of ", input.relation, " without ", input.column);
        case Kind::top:
            if (has_key) return input;
            return mixes(name, " takes the first rows of ", input.relation, " without PARTITION BY ", input.column);
        case Kind::over:
            if (has_key) return input;
            return mixes(name, " has OVER without PARTITION BY ", input.column);
        case Kind::join:
            return joined_ownership(input, before[step.inputs[1]].moved_by(step.schema.columns.size()),
                                    facts_of_join(steps, before.size()), name);
        case Kind::unite: {
            Ownership all = input;
            for (const std::size_t other : step.inputs)
                all = TRY(united_ownership(all, before[other], name + ", a UNION,"));
            return all;
        }
        case Kind::each: {
            Ownership kept = input;
            std::erase_if(kept.owners, [&step](std::size_t owner) { return !step.used[owner]; });
            return kept;
        }
        case Kind::clock:
        case Kind::window:
            return input;
    }
    return mixes(name, " is of an unknown kind");
}

Result<Ownership> ownership_of_steps(const sql::RowPlan& plan, const FindAccess& access) {
    if (plan.steps.empty())
        return mixes(
            "a view with REFRESH EVERY has no steps that could be checked. Use a plain view, or a saved query with MAX "
            "AGE");
    std::vector<Ownership> all;
    while (all.size() < plan.steps.size())
        all.push_back(TRY(ownership_of_step(plan.steps, all, access)));
    return all.back();
}

// ---- Flows over events

int copied_column(const sql::JoinedRow& row, const sql::Placed& written, std::size_t visible = SIZE_MAX) {
    const Result<sql::Placed> bound = row.bind(written, visible);
    return bound ? row.column_of(bound.value().sql) : -1;
}

void add_equalities(const sql::JoinedRow& row, const sql::Placed& condition, std::size_t visible, JoinFacts& facts) {
    if (condition.sql.empty()) return;
    for (const sql::Placed& test : sql::conjuncts(condition))
        if (const auto compared = sql::comparison(test); compared && compared->op == "=")
            facts.equal.emplace_back(copied_column(row, compared->left, visible),
                                     copied_column(row, compared->right, visible));
}

// Returns the ownership of the row that consists of an event and the rows joined to it.
Result<Ownership> ownership_of_row(const record::Stream& stream, const sql::JoinedRow& row,
                                   const std::vector<sql::Join>& joins, const sql::Placed& where,
                                   const FindAccess& access) {
    Ownership rows = TRY(ownership_of(stream, access));
    for (std::size_t j = 0; j < joins.size(); ++j) {
        const sql::Join& join = joins[j];
        if (join.kind == sql::Join::Kind::each) continue;
        const sql::JoinedRow::Source& source = row.sources()[j + 1];
        const Ownership right = TRY(ownership_of(*source.stream, access));
        JoinFacts facts{.has_right = join.kind == sql::Join::Kind::inner && !join.only_filters,
                        .picks_partner = join.is_asof};
        add_equalities(row, join.on, j + 2, facts);
        if (facts.has_right && !join.is_asof) add_equalities(row, where, SIZE_MAX, facts);
        // ASOF picks the last row with the other parts of the key, and only then tests the rest of ON.
        const std::vector<int>& key = source.stream->primary_key;
        if (join.is_asof && std::none_of(key.begin(), key.end() - 1, [&right](int part) { return right.has(part); }))
            facts.equal.clear();
        rows = TRY(joined_ownership(rows, right.moved_by(source.first), facts, "it"));
    }
    return rows;
}

// The flow passes on each event's bytes unchanged. So a column of `own` is a copy of a column of `source` if both are
// read from those bytes in the same way.
Ownership ownership_of_bytes(const Ownership& input, const record::Schema& source, const record::Schema& own) {
    OwnerColumns owners;
    for (const std::size_t owner : input.owners) {
        if (owner >= source.columns.size()) continue;  // of a joined relation
        const record::Column& from = source.columns[owner];
        for (std::size_t c = 0; c < own.columns.size(); ++c) {
            const record::Column& to = own.columns[c];
            if (to.source == from.source && to.header == from.header && to.paths() == from.paths() &&
                to.default_sql == from.default_sql && to.not_null == from.not_null)
                owners.insert(c);
        }
    }
    return input.with(std::move(owners));
}

Result<Ownership> ownership_of_select(const sql::CreateStream& flow, const sql::FlowQuery& select, const FlowPlan& plan,
                                      const sql::FindStream& find, const FindAccess& access) {
    const record::StreamPtr stream = find(select.stream);
    const sql::JoinedRow row =
        TRY(sql::JoinedRow::make(select.stream, stream->schema, select.alias, select.joins, find));
    const Ownership input = TRY(ownership_of_row(*stream, row, select.joins, select.where, access));
    if (input.is_common) return input;
    for (std::size_t c = 0; plan.over && c < plan.over->calls.size(); ++c)
        if (std::ranges::none_of(plan.over->calls[c].keys,
                                 [&](std::size_t key) { return input.has(plan.over->values[key].column); }))
            return mixes("it has OVER without PARTITION BY ", input.column);
    if (select.is_whole_event()) return ownership_of_bytes(input, stream->schema, flow.schema);
    std::vector<int> copied;
    copied.reserve(select.items.size());
    for (const sql::FlowItem& item : select.items)
        copied.push_back(copied_column(row, item.value));
    return input.picking(copied);
}

// A tombstone has only the key, and must belong to the same customer as the row that it removes.
Result<Ownership> ownership_of_changes(const record::Schema& own, const record::Stream& source,
                                       const FindAccess& access) {
    std::vector<int> keys;
    keys.reserve(own.columns.size());
    for (const record::Column& column : own.columns)
        keys.push_back(column.source == record::ColumnSource::key ? source.schema.column(column.name) : -1);
    const Ownership rows = TRY(ownership_of(source, access)).picking(keys);
    if (rows.is_common || !rows.owners.empty()) return rows;
    return mixes("the key of ", source.name, " lacks ", rows.column, ", so a tombstone would belong to no customer");
}

Result<Ownership> ownership_of_flow(const sql::CreateStream& flow, const sql::FlowQuery& query,
                                    const sql::FindStream& find, const FindAccess& access) {
    const FlowPlan plan = TRY(plan_flow(flow, find));
    if (query.is_changes) return ownership_of_changes(flow.schema, *plan.followed.at(0), access);
    const sql::FindStream wider = sql::with_record_columns(query, find);
    Ownership rows = TRY(ownership_of_select(flow, query, plan, wider, access));
    for (const sql::FlowQuery& select : query.unions)
        rows =
            TRY(united_ownership(rows, TRY(ownership_of_select(flow, select, plan, wider, access)), "its UNION ALL"));
    if (flow.is_table && !rows.owners.empty() && rows.picking(flow.primary_key).owners.empty())
        return mixes("its PRIMARY KEY lacks ", rows.column, ", so one customer's event could replace another's row");
    return rows;
}

Result<Ownership> ownership_of_groups(const sql::CreateView& view, const record::Stream& stream,
                                      const sql::FindStream& find, const FindAccess& access) {
    const sql::JoinedRow row = TRY(sql::JoinedRow::make(view.stream, stream.schema, view.alias, view.joins, find));
    const Ownership input = TRY(ownership_of_row(stream, row, view.joins, {view.where_sql}, access));
    std::vector<int> keys, shown;
    keys.reserve(view.keys.size());
    for (const sql::ViewKey& key : view.keys)
        keys.push_back(key.kind == sql::ViewKey::Kind::expression ? copied_column(row, {key.sql}) : -1);
    const Ownership groups = input.picking(keys);
    if (!input.is_common && groups.owners.empty())
        return mixes("it groups the events of ", input.relation, " without ", input.column);
    shown.reserve(view.items.size());
    for (const sql::ViewItem& item : view.items)
        shown.push_back(item.is_aggregate || !item.computed.empty() ? -1 : item.key);
    return groups.picking(shown);
}

CustomerSteps steps_of_result(const Result<Ownership>& result, const record::Schema& own) {
    if (!result) return {result.error().detail};
    const Ownership& rows = result.value();
    CustomerSteps steps;
    for (const std::size_t owner : rows.owners)
        if (owner < own.columns.size() && sql::customer_type(own.columns[owner]) == rows.type)
            steps.columns.push_back(own.columns[owner].name);
    if (!rows.is_common && steps.columns.empty())
        steps.fault = concat("it does not select ", rows.column, " of ", rows.relation, " unchanged");
    return steps;
}

}  // namespace

CustomerSteps check_customer_steps(const sql::CreateStream& flow, const sql::FindStream& find,
                                   const FindAccess& access) {
    if (!flow.query) return {"it has no SELECT"};
    return steps_of_result(ownership_of_flow(flow, *flow.query, find, access), flow.schema);
}

CustomerSteps check_customer_steps(const sql::CreateView& view, const sql::FindStream& find, const FindAccess& access) {
    const record::StreamPtr stream = view.is_row_view ? std::make_shared<const record::Stream>() : find(view.stream);
    if (stream == nullptr) return {"there is no stream named " + view.stream};
    const Result<FlowPlan> planned = plan_flow(*stream, view, find);
    if (!planned) return {planned.error().detail};
    const FlowPlan& plan = planned.value();
    return steps_of_result(
        plan.rows ? ownership_of_steps(*plan.rows, access) : ownership_of_groups(view, *plan.inputs[0], find, access),
        plan.as_table.schema);
}

}  // namespace weir::apply
