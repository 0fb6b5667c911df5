#include "store/database.h"
#include "store/exact_sum.h"
#include "store/hll.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/sketch.h"
#include "stream/spread.h"

#include <algorithm>

namespace weir::stream::detail {

namespace {

using record::ColumnType;

bool is_whole(ColumnType type) {
    return type == ColumnType::integer || type == ColumnType::boolean || type == ColumnType::timestamp;
}

bool is_percentile(Aggregate kind) {
    return kind == Aggregate::percentile_cont || kind == Aggregate::percentile_disc;
}

bool is_position(Shape shape) {
    return shape == Shape::position_number || shape == Shape::position_value || shape == Shape::argument;
}

// The argument of an aggregate as SQL text, where no fast path reads the column.
std::string argument_sql(const record::Schema& schema, const Input& input, bool as_number) {
    std::string sql = input.column >= 0 ? store::quote_name(schema.columns[static_cast<std::size_t>(input.column)].name)
                                        : "(" + input.sql + "\n)";
    return as_number ? "weir_number(" + sql + ")" : sql;
}

Result<PlannedAggregate> plan_one(const record::Schema& schema, const AggregateTerm& wanted, bool exact_sums,
                                  std::vector<std::string>& expressions) {
    PlannedAggregate planned;
    planned.kind = wanted.kind;
    if (wanted.kind == Aggregate::count_star) return planned;

    planned.input = TRY(plan_input(schema, wanted.input, "an aggregate"));
    const bool is_column = wanted.input.column >= 0;
    const ColumnType type = planned.input.type;
    const bool is_whole_column = is_column && is_whole(type), is_real_column = is_column && type == ColumnType::real;
    const bool is_number_column = is_whole_column || is_real_column;
    bool needs_number = false;
    switch (wanted.kind) {
        case Aggregate::count_star:
        case Aggregate::count:
            planned.shape = is_column ? Shape::count_column : Shape::count_value;
            break;
        case Aggregate::sum:
        case Aggregate::avg:
            planned.shape = exact_sums ? Shape::exact_value : Shape::sum_value;
            if (is_whole_column) planned.shape = Shape::sum_whole;
            if (is_real_column) planned.shape = exact_sums ? Shape::exact_real : Shape::sum_real;
            if (wanted.is_exact) planned.shape = Shape::sum_decimal;
            needs_number = !wanted.is_exact;
            break;
        case Aggregate::min:
        case Aggregate::max:
            planned.shape = Shape::extreme_value;
            if (is_number_column) planned.shape = is_whole_column ? Shape::extreme_whole : Shape::extreme_real;
            break;
        case Aggregate::count_distinct:
            planned.shape = Shape::distinct;
            break;
        case Aggregate::hll:
        case Aggregate::hll_merge:
            planned.shape = Shape::hll;
            break;
        case Aggregate::first:
        case Aggregate::last:
            planned.shape = is_number_column ? Shape::position_number : Shape::position_value;
            break;
        case Aggregate::arg_max:
        case Aggregate::arg_min:
            planned.shape = Shape::argument;
            planned.takes_latest = wanted.takes_latest;
            planned.by = TRY(plan_input(schema, wanted.by, "an aggregate"));
            break;
        case Aggregate::approx_quantile:
        case Aggregate::percentile_cont:
        case Aggregate::percentile_disc:
            planned.shape = is_percentile(wanted.kind) ? Shape::percentiles : Shape::sketch;
            planned.quantile = wanted.quantile;
            needs_number = true;
            break;
        case Aggregate::var_samp:
        case Aggregate::var_pop:
        case Aggregate::stddev_samp:
        case Aggregate::stddev_pop:
            planned.shape = Shape::spread;
            needs_number = true;
            break;
    }
    const auto evaluate = [&](const Input& input) {
        expressions.push_back(argument_sql(schema, input, needs_number));
        return static_cast<int>(expressions.size() - 1);
    };
    if (needs_number ? !is_number_column : !is_column) planned.input.expression = evaluate(wanted.input);
    if (planned.shape == Shape::argument && wanted.by.column < 0) planned.by.expression = evaluate(wanted.by);
    return planned;
}

// Whether the first row of a window must be told apart from its corrections although they came before it. With one
// partition none can: it is its own least watermark.
bool needs_second_set(const AggregationPlan& plan) {
    return plan.emit == Emit::final_rows && plan.lateness_ms > 0 && plan.partitions > 1;
}

}  // namespace

std::uint32_t texts_of(Shape shape) {
    if (shape == Shape::argument) return 2;
    if (shape == Shape::sum_decimal || shape == Shape::hll) return 1;
    if (shape == Shape::spread) return spread_texts;
    if (shape == Shape::percentiles) return percentiles_texts;
    if (shape == Shape::exact_real || shape == Shape::exact_value || shape == Shape::sketch) return 1;
    return shape == Shape::extreme_value || shape == Shape::position_value ? 1 : 0;
}

std::uint32_t words_of(Shape shape, std::uint32_t partitions) {
    switch (shape) {
        case Shape::count_rows:
        case Shape::count_column:
        case Shape::count_value:
        case Shape::distinct:
        case Shape::sum_decimal:
            return 1;
        case Shape::hll:
            return 0;
        case Shape::sum_whole:
            return 3;
        case Shape::sum_real:
            return 1 + partitions;
        case Shape::sum_value:
            return 4 + partitions;
        case Shape::exact_real:
            return 1 + store::near_limbs;
        case Shape::exact_value:
            return 4 + store::near_limbs;
        case Shape::extreme_whole:
        case Shape::extreme_real:
        case Shape::extreme_value:
            return 2;
        case Shape::position_number:
        case Shape::position_value:
            return position_words;
        case Shape::argument:
            return argument_words;
        case Shape::sketch:
            return sketch_words;
        case Shape::spread:
            return spread_words;
        case Shape::percentiles:
            return percentiles_words;
    }
    return 0;
}

Result<PlannedInput> plan_input(const record::Schema& schema, const Input& input, std::string_view reader) {
    if (input.column < 0) return PlannedInput{};
    const auto column = static_cast<std::size_t>(input.column);
    if (column < schema.columns.size()) return PlannedInput{column, schema.columns[column].type};
    return make_error(Errc::invalid_argument, reader, " reads column ", column, ", which the stream does not have");
}

Result<AggregateLayout> plan_aggregates(const record::Schema& schema, const AggregationPlan& plan,
                                        std::vector<std::string>& expressions) {
    AggregateLayout layout;
    layout.partitions = static_cast<std::uint32_t>(plan.partitions);
    layout.exact_sums = plan.exact_sums;
    for (const AggregateTerm& wanted : plan.aggregates) {
        // Who asks for the median of x mostly asks for its p99 too.
        const auto same = std::ranges::find_if(plan.aggregates, [&](const AggregateTerm& other) {
            const bool is_alike = is_percentile(wanted.kind)
                                      ? is_percentile(other.kind)
                                      : wanted.kind == Aggregate::approx_quantile && other.kind == wanted.kind;
            return &other == &wanted || (is_alike && other.input == wanted.input && other.revision == wanted.revision);
        });
        if (&*same != &wanted) {
            PlannedAggregate shared = layout.aggregates[static_cast<std::size_t>(same - plan.aggregates.begin())];
            shared.kind = wanted.kind;
            shared.quantile = wanted.quantile;
            shared.is_shared = true;
            layout.aggregates.push_back(shared);
            continue;
        }
        PlannedAggregate planned = TRY(plan_one(schema, wanted, plan.exact_sums, expressions));
        planned.word = layout.words;
        planned.text = layout.texts;
        layout.words += words_of(planned.shape, layout.partitions);
        layout.texts += texts_of(planned.shape);
        layout.has_positions = layout.has_positions || is_position(planned.shape);
        layout.aggregates.push_back(planned);
    }
    return layout;
}

GroupLayout plan_layout(const AggregationPlan& plan, AggregateLayout aggregates) {
    GroupLayout layout;
    layout.has_second = needs_second_set(plan);
    const std::uint32_t sets = layout.has_second ? 2 : 1;
    layout.words = aggregates.words * sets;
    layout.texts = aggregates.texts * sets;
    if (std::ranges::count(aggregates.aggregates, Shape::distinct, &PlannedAggregate::shape) > 0)
        layout.id_word = layout.words++;
    if (plan.emit_every_ms > 0) layout.epoch_word = layout.words++;
    if (layout.has_second) layout.sets_word = layout.words++;
    layout.aggregates = std::move(aggregates);
    return layout;
}

bool is_sound(const AggregateLayout& layout, Accumulators accumulators) {
    for (const PlannedAggregate& aggregate : layout.aggregates) {
        const std::uint64_t* own = accumulators.words + aggregate.word;
        const bool is_tagged = aggregate.shape == Shape::extreme_value || is_position(aggregate.shape);
        if (is_tagged && own[0] > held_tag_max) return false;
        if (aggregate.shape == Shape::argument && own[position_words] > held_tag_max) return false;
        if (aggregate.shape == Shape::hll && !store::is_hll(accumulators.texts[aggregate.text])) return false;
        const bool is_exact = aggregate.shape == Shape::exact_real || aggregate.shape == Shape::exact_value;
        const std::uint32_t far_parts = aggregate.shape == Shape::spread ? spread_texts : is_exact ? 1 : 0;
        for (std::uint32_t i = 0; i < far_parts; ++i)
            if (!store::is_far_part(accumulators.texts[aggregate.text + i])) return false;
    }
    return true;
}

}  // namespace weir::stream::detail
