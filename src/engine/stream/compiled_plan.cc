#include "stream/detail/compiled_plan.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::stream::detail {

namespace {

Status check_plan(const AggregationPlan& plan) {
    const auto refuse = [](const char* why) { return Error{Errc::invalid_argument, why}; };
    TRY(plan.windows.check());
    if (plan.lateness_ms < 0 || plan.delay_ms < 0) return refuse("LATENESS and DELAY cannot be negative");
    if (plan.partitions < 1 || plan.partitions > limits::partitions_max) return refuse("a bad number of partitions");
    if (plan.emit_every_ms < 0) return refuse("EVERY cannot be negative");
    if (plan.emit_every_ms > 0 && plan.emit != Emit::changes) return refuse("EVERY needs EMIT CHANGES");
    return {};
}

// What each text of a row may have (row_text_bytes_max).
std::size_t share_texts(KeyPlan& keys, AggregateLayout& layout, std::size_t computed) {
    std::size_t texts = layout.texts + computed;
    for (const PlannedInput& part : keys.parts())
        texts += part.expression >= 0 || record::is_sliced(part.type) ? 2 : 0;
    const std::size_t share = row_text_bytes_max / std::max<std::size_t>(texts, 1);
    keys.limit_texts(share);
    for (PlannedAggregate& aggregate : layout.aggregates)
        aggregate.input.text_bytes_max = aggregate.by.text_bytes_max = share;
    return share;
}

}  // namespace

Result<std::unique_ptr<store::Expression>> compile_condition(const record::Schema& schema, const std::string& sql,
                                                             int semantics) {
    if (sql.empty()) return std::unique_ptr<store::Expression>();
    return store::Expression::compile(schema, {"(" + sql + "\n) IS TRUE"}, store::Use::again, {}, semantics);
}

Result<CompiledPlan> compile_plan(const record::Schema& schema, const AggregationPlan& plan) {
    TRY(check_plan(plan));
    std::vector<std::string> expressions;
    CompiledPlan compiled;
    compiled.keys = TRY(KeyPlan::make(schema, plan, expressions));
    compiled.aggregates = TRY(plan_aggregates(schema, plan, expressions));
    const std::size_t text_bytes_max = share_texts(compiled.keys, compiled.aggregates, plan.computed_sql.size());
    if (!expressions.empty())
        compiled.values = TRY(store::Expression::compile(schema, expressions, store::Use::again,
                                                         {text_bytes_max, evaluated_bytes_max}, plan.semantics));
    if (!plan.where_sql.empty())  // alone, for the error's position
        TRY(store::Expression::compile(schema, {plan.where_sql}, store::Use::again, {}, plan.semantics));
    compiled.where = TRY(compile_condition(schema, plan.where_sql, plan.semantics));
    compiled.row_writer = TRY(RowWriter::compile(schema, plan, {text_bytes_max, evaluated_bytes_max}));
    return compiled;
}

}  // namespace weir::stream::detail
