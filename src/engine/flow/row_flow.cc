#include "flow/row_flow.h"

#include "base/semantics_rules.h"
#include "base/wire.h"
#include "flow/steps/row_join.h"
#include "os/thread.h"
#include "stream/row_key.h"

#include <algorithm>
#include <iterator>
#include <numeric>

namespace weir::apply {
namespace {

constexpr std::string_view progress_key = "\xff\xfe";  // no step has this number
constexpr std::uint64_t cheap_change_rows_max = 1000;

}  // namespace

Result<std::unique_ptr<RowFlow>> RowFlow::open(sql::RowPlan plan, stream::Timeline::Options options,
                                               stream::StateDrafts& drafts, std::uint64_t items_max, Output output) {
    std::unique_ptr<RowFlow> flow(new RowFlow(drafts, items_max, std::move(output)));
    flow->state_ = TRY(stream::Timeline::open(std::move(options), drafts));
    for (sql::RowStep& planned : plan.steps) {
        const std::size_t number = flow->steps_.size();
        for (const std::size_t input : planned.inputs)
            flow->steps_[input].reader = number;
        Step& step = flow->steps_.emplace_back(
            Step{std::move(planned), std::string(bytes_of(le16(static_cast<std::uint16_t>(number))))});
        record::Schema schema = step.plan.schema;
        std::ranges::copy(step.plan.right_schema.columns, std::back_inserter(schema.columns));
        const auto compile = [&schema](const std::vector<std::string>& sql) {
            return store::Expression::compile(schema, sql, store::Use::again, {.batch_bytes = 16 * limits::mib},
                                              semantics_newest);
        };
        std::vector<std::string> computed;
        for (const sql::RowTerm& term : step.plan.terms)
            if (term.column < 0) computed.push_back(term.sql);
        if (!computed.empty()) step.terms = TRY(compile(computed));
        if (!step.plan.where_sql.empty()) step.where = TRY(compile({"(" + step.plan.where_sql + "\n) IS TRUE"}));
        flow->reads_clock_ = flow->reads_clock_ || step.plan.kind == sql::RowStep::Kind::clock;
        if (!step.plan.rollup) continue;
        flow->rollup_step_ = number;
        schema = step.plan.rollup->schema;
        flow->bucket_ = TRY(compile({step.plan.rollup->bucket_sql}));
    }
    TRY(flow->load_progress());
    TRY(flow->oversized_.load(*flow->state_));
    return flow;
}

// ---- From step to step

Status RowFlow::emit(Step& step, RowChange&& change) {
    if (change.before == change.after) return {};
    step.waiting_bytes += change.key.size() + change.before.size() + change.after.size();
    step.waiting.push_back(std::move(change));
    return step.waiting.size() >= slice_rows_max || step.waiting_bytes >= slice_bytes_max ? pass_on(step) : Status();
}

// Recurses as deep as there are steps.
Status RowFlow::pass_on(Step& step) {
    if (step.waiting.empty()) return {};
    std::vector<RowChange> changes = std::exchange(step.waiting, {});
    step.waiting_bytes = 0;
    os::let_others_run();
    TRY(spill_if_large(*state_, drafts_));
    if (step.reader == SIZE_MAX) {
        for (const RowChange& change : changes) {
            if (!holds_) TRY(show(change.key, change.after));
            if (holds_)
                TRY(change.after.empty() ? state_->erase_name("", change.key)
                                         : state_->put_name("", change.key, change.after));
        }
        return {};
    }
    Step& reader = steps_[step.reader];
    const auto input = std::ranges::find(reader.plan.inputs, static_cast<std::size_t>(&step - steps_.data()));
    return give_to(reader, static_cast<std::size_t>(input - reader.plan.inputs.begin()), changes);
}

Status RowFlow::give_to(Step& reader, std::size_t input, std::span<RowChange> changes) {
    using Kind = sql::RowStep::Kind;
    const auto on_change = [&](RowChange&& change) { return emit(reader, std::move(change)); };
    switch (reader.plan.kind) {
        case Kind::map:
            return map(reader, changes);
        case Kind::top:
            return top(reader, changes);
        case Kind::group:
            if (reader.plan.rollup) return roll_up(reader, changes);
            return change_groups(reader.plan, reader.prefix, *state_, oversized_, changes, on_change);
        case Kind::join:
            return change_side(reader, input, changes);
        case Kind::clock:
            return change_clock(reader, changes);
        case Kind::over:
            return change_partitions(reader, changes);
        case Kind::unite:
            return unite(reader, input, changes);
        case Kind::each:
            return expand(reader, changes);
        case Kind::window:
            return add_windows(reader, changes);
        case Kind::source:
            break;
    }
    return {};
}

Status RowFlow::drain() {
    for (Step& step : steps_)
        TRY(pass_on(step));
    return spill_if_large(*state_, drafts_);
}

Status RowFlow::start(std::int64_t clock_ms) {
    if (reads_clock_) progress_.clock_ms = clock_ms;
    TRY(save_progress());
    for (Step& step : steps_) {
        if (step.plan.kind != sql::RowStep::Kind::group) continue;
        TRY(change_groups(step.plan, step.prefix, *state_, oversized_, {},
                          [&](RowChange&& change) { return emit(step, std::move(change)); }));
    }
    return drain();
}

Status RowFlow::end_entry(std::int64_t clock_ms, std::int64_t watermark_ms) {
    if (reads_clock_) progress_.clock_ms = std::max(progress_.clock_ms, clock_ms);
    for (Step& step : steps_) {
        if (step.plan.kind == sql::RowStep::Kind::clock) TRY(follow_clock(step));
        if (step.plan.kind == sql::RowStep::Kind::over) TRY(compute_partitions(step));
        if (step.plan.rollup) TRY(remove_old_groups(step, watermark_ms));
        TRY(pass_on(step));
    }
    TRY(save_progress());
    TRY(find_what_is_due());
    TRY(oversized_.end_entry(clock_ms));
    return spill_if_large(*state_, drafts_);
}

Status RowFlow::load_progress() {
    if (const auto stored = TRY(state_->get_name(progress_key, ""))) {
        WireReader in(*stored);
        progress_ = saved_progress_ = {in.i64(), in.i64(), in.i64(), in.u8() != 0};
        if (!in.ok()) return Error{Errc::corrupt, "the clock in the state of a view is malformed"};
    }
    return find_what_is_due();
}

Status RowFlow::save_progress() {
    if (std::exchange(saved_progress_, progress_) == progress_) return {};
    std::string stored;
    WireWriter out(stored);
    for (const std::int64_t ms : {progress_.clock_ms, progress_.expired_before_ms, progress_.kept_from_ms})
        out.i64(ms);
    out.u8(progress_.has_expired_rows ? 1 : 0);
    TRY(state_->put_name(progress_key, "", stored));
    return {};
}

Status RowFlow::find_what_is_due() {
    due_ms_ = INT64_MAX;
    for (const Step& step : steps_)
        if (step.plan.kind == sql::RowStep::Kind::clock) due_ms_ = std::min(due_ms_, TRY(next_due_ms(step)));
    return rollup() != nullptr ? find_next_removal() : Status();
}

void RowFlow::count_cost(std::uint64_t visited_rows) {
    if (visited_rows <= cheap_change_rows_max) return;
    ++cost_.changes;
    cost_.rows += visited_rows;
}

Result<std::uint64_t> RowFlow::items() {
    return state_->items() + TRY(count_pairs(*state_));
}

Result<stream::LimitUse> RowFlow::limit_use() {
    const std::uint64_t kept = TRY(items());
    return stream::nearest_limit(
        {{kept, items_max_, "rows and values", true}, {state_->bytes(), limits::view_state_bytes_max, nullptr, true}});
}

Status RowFlow::show(std::string_view key, std::string_view row) {
    values_.clear();
    TRY(read_row(row, values_));
    return output_(stream::row_key_from(0).append(key), row.empty() ? nullptr : &values_);
}

Status RowFlow::release() {
    TRY(end_entry(INT64_MIN, INT64_MIN));
    holds_ = false;
    return for_each_item(*state_, drafts_, "", [this](StateItems::value_type& item) -> Result<bool> {
        TRY(show(item.first, item.second));
        TRY(state_->erase_name("", item.first));
        return true;
    });
}

// ---- WHERE and expressions

// The rows before and after each change. Errors: also overloaded.
Result<std::vector<std::string>> RowFlow::mapped(Step& step, std::span<const RowChange> changes) {
    const std::size_t width = step.plan.schema.columns.size();
    std::vector<store::Value> cells;
    std::vector<std::size_t> places;  // in the answer, by row of `cells`
    cells.reserve(2 * changes.size() * width);
    places.reserve(2 * changes.size());
    for (std::size_t place = 0; place < 2 * changes.size(); ++place) {
        const std::string& row = place % 2 == 0 ? changes[place / 2].before : changes[place / 2].after;
        if (!row.empty()) places.push_back(place);
        TRY(read_row(row, cells));
        if (cells.size() != places.size() * width)
            return Error{Errc::corrupt, "the state of a view does not match its definition"};
    }
    std::vector<std::uint32_t> rows(places.size());
    std::iota(rows.begin(), rows.end(), 0);
    store::Evaluated evaluated;
    std::vector<std::pair<std::size_t, record::Omission>> failed;  // with their places
    const auto note_failures = [&] {
        for (const store::Evaluated::Failure& failure : evaluated.failures)
            failed.emplace_back(places[rows[failure.row]], failure.why);
    };
    if (step.where) {
        TRY(step.where->evaluate_values(cells, rows, evaluated));
        note_failures();
        std::erase_if(rows, [&evaluated](std::uint32_t row) { return evaluated.values[row].integer == 0; });
    }
    if (step.terms && !rows.empty()) {
        TRY(step.terms->evaluate_values(cells, rows, evaluated));
        note_failures();
    }
    std::vector<std::string> made(2 * changes.size());
    std::size_t next = 0, bytes = 0;
    std::string out;  // so that each row is allocated only once
    for (const std::uint32_t row : rows) {
        out.clear();
        for (const sql::RowTerm& term : step.plan.terms)
            append_row_value(out, term.column < 0 ? evaluated.values[next++]
                                                  : cells[row * width + static_cast<std::size_t>(term.column)]);
        made[places[row]] = out;
        bytes += out.size();
        if (bytes > 16 * limits::mib && changes.size() > 1) return Error{Errc::overloaded, "too much at once"};
    }
    for (const auto& [place, why] : failed)
        count_failure(step, changes[place / 2].key, why, place % 2 == 0 ? -1 : 1);
    return made;
}

// The key of an event ends with its rank and its offset. Any other row counts until it goes, but a row that a rollup
// lets expire stays in its totals.
void RowFlow::count_failure(const Step& step, std::string_view key, record::Omission why, int change) const {
    const Step* source = &step;
    while (source->plan.kind == sql::RowStep::Kind::map)
        source = &steps_[source->plan.inputs[0]];
    std::vector<store::Value> parts;
    std::vector<std::string> texts;
    if (change > 0 && source->plan.source != nullptr && !source->plan.source->is_table() &&
        stream::row_key_values(stream::row_key_from(0).append(key), parts, texts) && parts.size() >= 2)
        record::count_omission(
            {why, source->plan.source->id, partition_of_rank(parts[parts.size() - 2].integer), parts.back().integer});
    else if (!on_source_rows_)
        record::count_omission(why, change);
}

Status RowFlow::map(Step& step, std::span<RowChange> changes) {
    Result<std::vector<std::string>> made = mapped(step, changes);
    if (!made && made.error().code == Errc::overloaded) {
        if (changes.size() == 1) return Error{Errc::too_large, "its expressions make more than 16 MiB of one row"};
        TRY(map(step, changes.first(changes.size() / 2)));
        return map(step, changes.subspan(changes.size() / 2));
    }
    std::vector<std::string> rows = TRY(std::move(made));
    for (std::size_t i = 0; i < changes.size(); ++i)
        TRY(emit(step, {std::move(changes[i].key), std::move(rows[2 * i]), std::move(rows[2 * i + 1])}));
    return {};
}

}  // namespace weir::apply
