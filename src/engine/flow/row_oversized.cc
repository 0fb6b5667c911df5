#include "flow/row_oversized.h"

#include "base/wire.h"
#include "binder/reads.h"
#include "flow/row_flow.h"

#include <algorithm>
#include <optional>
#include <set>

namespace weir::apply {
namespace {

constexpr std::string_view oversized_key = "\xff\xfd";  // no step has this number

std::string oversized_name(const OversizedGroups::Place& place) {
    return concat(place.step, static_cast<char>(place.column >> 8), static_cast<char>(place.column & 0xff),
                  place.group);
}

using AffectedColumns = std::optional<std::set<std::size_t>>;  // nothing: which rows there are may be affected

// Returns the columns of the step's output that depend on these columns of its input.
AffectedColumns affected_after(const sql::RowStep& step, const std::set<std::size_t>& input) {
    const auto is_affected = [&input](std::size_t column) { return input.contains(column); };
    if (step.kind == sql::RowStep::Kind::top && std::ranges::none_of(step.keys, is_affected) &&
        std::ranges::none_of(step.order, is_affected, &sql::RowSort::column))
        return input;
    if (step.kind == sql::RowStep::Kind::unite) return input;
    if (step.kind != sql::RowStep::Kind::map) return std::nullopt;
    const sql::NamedShape shape{"", sql::stream_shape("", step.schema)};
    const auto reads_affected = [&](const std::string& text) {
        const Result<sql::Reads> reads = sql::expression_reads(text, {&shape, 1});
        return !reads || std::ranges::any_of(reads.value().columns, [&](const sql::ColumnRead& read) {
            return is_affected(static_cast<std::size_t>(step.schema.column(read.column)));
        });
    };
    if (!step.where_sql.empty() && reads_affected(step.where_sql)) return std::nullopt;
    std::set<std::size_t> output;
    for (std::size_t c = 0; c < step.terms.size(); ++c) {
        const sql::RowTerm& term = step.terms[c];
        if (term.column < 0 ? reads_affected(term.sql) : is_affected(static_cast<std::size_t>(term.column)))
            output.insert(c);
    }
    return output;
}

}  // namespace

Status OversizedGroups::load(stream::Timeline& state) {
    state_ = &state;
    return summarise();
}

Result<bool> OversizedGroups::has(const Place& place) {
    if (!may_have_any_) return false;
    return TRY(state_->get_name(oversized_key, oversized_name(place))).has_value();
}

Status OversizedGroups::add(const Place& place, const Error& why) {
    if (!is_allowed()) return why;
    may_have_any_ = true;
    TRY(state_->put_name(oversized_key, oversized_name(place), ""));
    return {};
}

Status OversizedGroups::remove(const Place& place) {
    if (may_have_any_) TRY(state_->erase_name(oversized_key, oversized_name(place)));
    return {};
}

// Cost: one seek for each column, however many groups there are.
Status OversizedGroups::summarise() {
    summary_ = {.since_ms = WireReader(TRY(state_->get_name(oversized_key, "")).value_or("")).i64()};
    std::string from(1, '\0');
    while (const auto item = TRY(state_->at_or_after_name(oversized_key, from))) {
        WireReader in(item->name);
        const std::size_t step = in.u16(), high = in.u8(), column = high << 8 | in.u8();
        if (!in.ok() || column == UINT16_MAX)
            return Error{Errc::corrupt, "an oversized group in the state of a view is malformed"};
        summary_.columns.push_back({step, column});
        from = oversized_name({item->name.substr(0, 2), column + 1, ""});
    }
    may_have_any_ = summary_ != Summary();
    return {};
}

Status OversizedGroups::end_entry(std::int64_t append_ms) {
    if (!may_have_any_) return {};
    TRY(summarise());
    if (summary_.columns.empty()) {
        TRY(state_->erase_name(oversized_key, ""));
        summary_ = {};
    } else if (summary_.since_ms == 0 && append_ms != INT64_MIN) {
        TRY(state_->put_name(oversized_key, "", bytes_of(lei64(append_ms))));
        summary_.since_ms = append_ms;
    }
    return {};
}

std::optional<std::set<std::size_t>> RowFlow::oversized_columns() const {
    std::set<std::size_t> all;
    for (const OversizedGroups::Summary::Column& origin : oversized_.summary().columns) {
        const Step* step = &steps_.at(origin.step);
        if (step->plan.kind == sql::RowStep::Kind::top || step->plan.kind == sql::RowStep::Kind::join ||
            step->plan.kind == sql::RowStep::Kind::each)
            return std::nullopt;
        AffectedColumns columns = std::set{origin.column};
        for (std::size_t call = 1; call < step->plan.calls.size(); ++call)
            columns->insert(origin.column + call);
        while (step->reader != SIZE_MAX) {
            step = &steps_[step->reader];
            columns = affected_after(step->plan, *columns);
            if (!columns) return std::nullopt;
        }
        all.merge(*columns);
    }
    return all;
}

}  // namespace weir::apply
