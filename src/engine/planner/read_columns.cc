#include "planner/read_columns.h"

#include "base/semantics_rules.h"
#include "planner/event_rules.h"
#include "store/expression.h"

#include <string>
#include <vector>

namespace weir::apply {
namespace {

// `condition` may be empty. An input with neither a column nor an expression, as in count(*), reads nothing.
void add_terms(const record::Schema& schema, const std::string& condition, const std::vector<stream::Input>& inputs,
               std::set<std::size_t>& read) {
    std::vector<std::string> expressions;
    if (!condition.empty()) expressions.push_back(condition);
    for (const stream::Input& input : inputs) {
        if (input.column >= 0) read.insert(static_cast<std::size_t>(input.column));
        if (input.column < 0 && !input.sql.empty()) expressions.push_back(input.sql);
    }
    if (expressions.empty()) return;
    const auto compiled = store::Expression::compile(schema, expressions, store::Use::again, {}, semantics_newest);
    for (std::size_t c = 0; c < schema.columns.size(); ++c)
        if (!compiled || compiled.value()->columns_used()[c]) read.insert(c);
}

void add_kept(const std::vector<stream::JoinedColumn>& columns, std::size_t side, std::set<std::size_t>& read) {
    for (const stream::JoinedColumn& kept : columns)
        if (kept.side == side && kept.column >= 0) read.insert(static_cast<std::size_t>(kept.column));
}

void add_input(const FlowPlan& plan, std::size_t input, std::set<std::size_t>& read) {
    const record::Stream& source = *plan.inputs[input];
    if (plan.events_wait() || !plan.view.aggregation.windows.is_all_time()) {
        const auto missing = missing_times_of(plan.semantics, source, source.schema);
        if (missing && missing->null_column >= 0) read.insert(static_cast<std::size_t>(missing->null_column));
    }
    if (plan.rows) {
        for (const sql::RowStep& step : plan.rows->steps)
            for (std::size_t c = 0; step.source != nullptr && step.source->id == source.id && c < step.used.size(); ++c)
                if (step.used[c]) read.insert(static_cast<std::size_t>(step.columns[c]));
    } else if (plan.stream_join) {
        add_terms(plan.stream_join->sides.at(input).schema, "", plan.stream_join->sides.at(input).keys, read);
        add_kept(plan.stream_join->columns, input, read);
    } else if (plan.over) {
        add_terms(plan.over->source, plan.over->where_sql, plan.over->values, read);
        add_kept(plan.over->columns, stream::left_side, read);
    } else if (input > 0) {
        add_terms(source.schema, plan.unions.at(input - 1).where_sql, plan.unions.at(input - 1).values, read);
    } else if (!plan.joins.joins.empty()) {
        for (std::size_t c = 0; c < plan.joins.own_columns; ++c)
            if (plan.joins.used[c]) read.insert(c);
    } else {  // it has a projection or an aggregation, and the other one is empty
        add_terms(plan.joins.schema, plan.projection.where_sql, plan.projection.values, read);
        std::vector<stream::Input> inputs;
        for (const stream::GroupTerm& key : plan.view.aggregation.keys)
            inputs.push_back(key.input);
        for (const stream::AggregateTerm& aggregate : plan.view.aggregation.aggregates)
            inputs.insert(inputs.end(), {aggregate.input, aggregate.by});
        add_terms(plan.joins.schema, plan.view.aggregation.where_sql, inputs, read);
    }
}

}  // namespace

ReadColumns read_columns_of(const FlowPlan& plan) {
    ReadColumns read;
    for (std::size_t input = 0; input < plan.inputs.size(); ++input)
        add_input(plan, input, read[plan.inputs[input]->id]);
    return read;
}

}  // namespace weir::apply
