// DELETE in a row view: it finds and erases what the steps keep of a stream's events, and the groups of a rollup.
#include "base/json_text.h"
#include "flow/row_flow.h"
#include "stream/row_key.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

bool reads_events(const sql::RowStep& step) {
    return step.source != nullptr && !step.source->is_table();
}

std::string group_as_json(std::size_t step, const std::vector<store::Value>& key) {
    std::string json = concat("[", step);
    for (const store::Value& part : key) {
        json += ',';
        if (part.type == store::ValueType::text)
            append_json_string(json, part.text);
        else if (part.type == store::ValueType::real)
            append_json_real(json, part.real);
        else
            json += part.type == store::ValueType::integer ? std::to_string(part.integer) : "null";
    }
    return json + ']';
}

}  // namespace

// Turns a row of the step into one of the view, as far as later steps pass its values on unchanged. True: they also
// pass on its key.
bool RowFlow::follow_row(const Step& from, std::vector<store::Value>& row) const {
    bool keeps_key = true;
    for (const Step* at = &from; at->reader != SIZE_MAX; at = &steps_[at->reader]) {
        const sql::RowStep& next = steps_[at->reader].plan;
        const bool is_right = next.kind == sql::RowStep::Kind::join && at != &steps_[next.inputs[0]];
        keeps_key = keeps_key && next.kind != sql::RowStep::Kind::unite && next.kind != sql::RowStep::Kind::each;
        keeps_key = keeps_key && !is_right && next.kind != sql::RowStep::Kind::group &&
                    next.join.kind != sql::RowJoin::Kind::pairs &&
                    (next.kind != sql::RowStep::Kind::top || (!next.is_ranked && next.count > 1));
        if (is_right) row.insert(row.begin(), next.schema.columns.size(), store::Value());
        if (next.kind != sql::RowStep::Kind::map && next.kind != sql::RowStep::Kind::group) continue;
        const std::vector<store::Value> input = std::exchange(row, {});
        const auto add = [&](std::size_t column) {
            row.push_back(column < input.size() ? input[column] : store::Value());
        };
        for (const sql::RowTerm& term : next.terms)
            add(term.column < 0 ? SIZE_MAX : static_cast<std::size_t>(term.column));
        for (const std::size_t key : next.keys)
            add(key);
    }
    return keeps_key;
}

bool RowFlow::shows_events() const {
    std::vector<store::Value> none;
    return !reads_clock_ &&
           std::ranges::none_of(steps_, [](const Step& step) { return step.plan.kind == sql::RowStep::Kind::top; }) &&
           std::ranges::any_of(steps_,
                               [&](const Step& step) { return reads_events(step.plan) && follow_row(step, none); });
}

RowFlow::Step* RowFlow::keeper_of(const Step& source) {
    for (std::size_t next = source.reader; next != SIZE_MAX; next = steps_[next].reader) {
        const sql::RowStep::Kind kind = steps_[next].plan.kind;
        if (kind != sql::RowStep::Kind::map && kind != sql::RowStep::Kind::each) return &steps_[next];
    }
    return nullptr;
}

Status RowFlow::for_each_kept(const OnKept& on_kept) {
    if (rollup() != nullptr) return for_each_kept_by(steps_[rollup_step_], on_kept);
    for (const Step& source : steps_)
        if (Step* keeper = reads_events(source.plan) ? keeper_of(source) : nullptr)
            TRY(for_each_kept_by(*keeper, on_kept));
    return {};
}

Status RowFlow::for_each_kept_by(Step& step, const OnKept& on_kept) {
    std::vector<store::Value> none;
    const std::string view = follow_row(step, none) ? stream::row_key_from(0) : step.prefix;
    const sql::RowStep::Kind kind = step.plan.kind;
    if (kind == sql::RowStep::Kind::clock) {
        return for_each_timed(step, [&](RowChange&& event) {
            const std::string key = view + event.key;
            return on_kept(step, key, std::move(event));
        });
    }
    if (kind == sql::RowStep::Kind::group && step.plan.keys.empty()) return {};  // it always has its one row
    const std::string prefix = step.prefix + (kind == sql::RowStep::Kind::group ? "g" : "");
    return state_->walk_keys(prefix, [&](const std::string& place) -> Status {
        const std::string key = place.substr(prefix.size());
        if (kind == sql::RowStep::Kind::group) {
            const auto row = TRY(state_->get_name(place, "r"));
            return row ? on_kept(step, view + key, {key, std::string(*row), {}}) : Status();
        }
        const StateItems first = TRY(read_items(*state_, place, "", step.plan.count, top_bytes_max));
        for (std::size_t i = 0; i < first.size(); ++i) {
            const auto [own_key, row] = key_and_row(first[i].second);
            TRY(on_kept(step, view + top_key(step.plan, key, own_key, i),
                        {std::string(own_key), std::string(row), {}}));
        }
        return {};
    });
}

Status RowFlow::list_keys(const OnListed& on_key) {
    return for_each_kept([&](Step& step, const std::string& view_key, RowChange&& item) -> Status {
        std::vector<store::Value> row;
        TRY(read_row(item.before, row));
        std::string group;
        if (step.plan.kind == sql::RowStep::Kind::group) {
            row.resize(step.plan.keys.size());
            group = group_as_json(static_cast<std::size_t>(&step - steps_.data()), row);
        }
        (void)follow_row(step, row);
        return on_key(view_key, row, group);
    });
}

Status RowFlow::erase(const stream::IsErased& is_erased) {
    std::set<std::string> rolled_up;
    TRY(for_each_kept([&](Step& step, const std::string& view_key, RowChange&& item) -> Status {
        if (!is_erased(view_key)) return {};
        if (step.plan.kind == sql::RowStep::Kind::top) return top(step, {&item, 1});
        if (step.plan.kind == sql::RowStep::Kind::clock) return change_clock(step, {&item, 1});
        if (step.plan.rollup) {
            TRY(index_group(item));
            rolled_up.insert(item.key);
        }
        TRY(erase_group(step.plan, step.prefix, item.key, *state_, oversized_));
        return emit(step, std::move(item));
    }));
    TRY(forget_rows_of(rolled_up));
    return drain();
}

}  // namespace weir::apply
