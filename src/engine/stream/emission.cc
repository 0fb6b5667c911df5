#include "stream/detail/emission.h"

#include "os/thread.h"
#include "stream/detail/time.h"

#include <algorithm>

namespace weir::stream::detail {

using store::Value;

Emission::Emission(const AggregationPlan& plan, const GroupLayout& layout, KeyPlan& keys, GroupCache& groups,
                   std::unique_ptr<RowWriter> writer)
    : mode_(plan.emit == Emit::final_rows ? Mode::final_rows
            : plan.emit_every_ms > 0      ? Mode::every
                                          : Mode::changes),
      windows_(plan.windows),
      every_ms_(plan.emit_every_ms),
      layout_(layout),
      keys_(keys),
      groups_(groups),
      writer_(std::move(writer)) {}

// ---- A batch

bool Emission::on_append_time(std::int64_t append_ms) {
    if (mode_ != Mode::every) return false;
    const std::int64_t boundary_ms = window_start(append_ms, every_ms_, 0);
    if (boundary_ms <= boundary_ms_) return false;
    boundary_ms_ = boundary_ms;
    if (!has_held_rows()) return false;
    release_all();
    return true;
}

void Emission::release_all() {
    if (mode_ != Mode::every) return;
    // What was copied has changed since, so its group is held, and due again as it is now.
    snapshots_.clear();
    due_epoch_ = ++epoch_;
}

std::int64_t Emission::due_at_ms() const {
    if (mode_ != Mode::every || !has_held_rows()) return INT64_MAX;
    return saturating_add(boundary_ms_, every_ms_);
}

void Emission::before_update(std::span<const std::uint32_t> groups, const std::vector<std::uint32_t>& loaded) {
    if (mode_ != Mode::every) return;
    for (const std::uint32_t index : loaded) {
        if (epoch_of(groups_.table().words(index)) >= written_epoch_) hold(index);
    }
    if (!is_due()) return;
    for (const std::uint32_t index : groups) {
        std::uint64_t* words = groups_.table().words(index);
        const bool is_held = (groups_.table().group(index).flags & row_held) != 0;
        if (!is_held || epoch_of(words) < written_epoch_ || epoch_of(words) >= due_epoch_) continue;
        OwnedRow& copy = snapshots_.emplace_back();
        const GroupState state = group_state(groups_.table(), index);
        copy.key = std::string(state.key);
        read_row(state, false, copy.values);
        copy.own_texts();
        words[layout_.epoch_word] = epoch_;  // once
    }
}

void Emission::on_created(std::uint32_t index) {
    if (mode_ != Mode::final_rows) return;
    const Window& window = *groups_.table().group(index).window;
    if (!window.is_final) next_final_end_ms_ = std::min(next_final_end_ms_, windows_.end_ms(window.start_ms));
}

void Emission::hold(std::uint32_t index) {
    if ((groups_.table().group(index).flags & row_held) != 0) return;
    groups_.set_flag(index, row_held);
    held_.push_back(index);
}

void Emission::on_held_change(std::uint32_t index) {
    hold(index);
    last_change_epoch_ = epoch_;
    groups_.table().words(index)[layout_.epoch_word] = epoch_;
    Window& window = *groups_.table().group(index).window;
    if (window.last_epoch == epoch_) return;
    window.last_epoch = epoch_;
    window.is_changed = true;
}

void Emission::on_watermark(std::int64_t least_ms) {
    if (mode_ != Mode::final_rows || least_ms < next_final_end_ms_) return;
    next_final_end_ms_ = INT64_MAX;
    // Their starts order their ends.
    for (auto& [start_ms, window] : groups_.windows()) {
        if (window.is_final) continue;
        const std::int64_t end_ms = windows_.end_ms(start_ms);
        if (end_ms > least_ms) {
            next_final_end_ms_ = end_ms;
            break;
        }
        finish(window);
    }
}

void Emission::finish(Window& window) {
    if (mode_ != Mode::final_rows || window.is_final) return;
    window.is_final = window.is_due = true;
    due_windows_.push_back(&window);
}

bool Emission::wants(const Window& window) const {
    if (mode_ == Mode::every) return window.last_epoch >= written_epoch_;
    return !dirty_.empty() || !due_windows_.empty();
}

void Emission::restore(const State& state, std::int64_t least_ms) {
    boundary_ms_ = state.boundary_ms;
    epoch_ = state.epoch;
    // Nothing is due: what the checkpoint's index had decided to write was written before it.
    due_epoch_ = written_epoch_ = state.written_epoch;
    next_final_end_ms_ = INT64_MAX;
    for (auto& [start_ms, window] : groups_.windows()) {
        const std::int64_t end_ms = windows_.end_ms(start_ms);
        window.is_final = mode_ == Mode::final_rows && end_ms <= least_ms;
        window.has_evicted_rows = mode_ == Mode::every && window.last_epoch >= written_epoch_;
        last_change_epoch_ = std::max(last_change_epoch_, window.last_epoch);
        if (!window.is_final) next_final_end_ms_ = std::min(next_final_end_ms_, end_ms);
    }
}

// ---- Which rows are due

std::vector<std::uint32_t> Emission::in_key_order(std::vector<std::uint32_t> indices) const {
    os::Pauses pauses(1024);
    std::sort(indices.begin(), indices.end(), [&](std::uint32_t a, std::uint32_t b) {
        pauses.step();
        return groups_.table().group(a).key() < groups_.table().group(b).key();
    });
    return indices;
}

Status Emission::for_each_due(const OnState& on_state) {
    for (const Window* window : due_windows_) {
        std::vector<std::uint32_t> indices;
        for (std::uint32_t index = window->first; index != no_group; index = groups_.table().group(index).next)
            indices.push_back(index);
        for (const std::uint32_t index : in_key_order(std::move(indices)))
            TRY(on_state(group_state(groups_.table(), index), true));
        TRY(groups_.for_each_stored(*window, [&](const GroupState& state) { return on_state(state, true); }));
    }
    for (const std::uint32_t index : in_key_order(groups_.flagged(dirty_, row_dirty)))
        if (!groups_.table().group(index).window->is_due) TRY(on_state(group_state(groups_.table(), index), false));
    return mode_ == Mode::every ? for_each_held(on_state) : Status();
}

Status Emission::for_each_held(const OnState& on_state) {
    for (const std::uint32_t index : in_key_order(groups_.flagged(held_, row_held))) {
        const GroupState state = group_state(groups_.table(), index);
        if (epoch_of(state.words) < due_epoch_ || groups_.table().group(index).window->is_closing)
            TRY(on_state(state, false));
    }
    const auto read_back = [&](const Window& window, std::uint64_t before_epoch) -> Status {
        if (!window.has_evicted_rows) return {};
        return groups_.for_each_stored(window, [&](const GroupState& state) {
            const std::uint64_t epoch = epoch_of(state.words);
            return epoch < written_epoch_ || epoch >= before_epoch ? Status() : on_state(state, false);
        });
    };
    if (is_due()) {
        for (const auto& [start_ms, window] : groups_.windows())
            TRY(read_back(window, due_epoch_));
    }
    for (const auto& node : groups_.closing())
        TRY(read_back(node.mapped(), UINT64_MAX));
    return {};
}

// ---- Rows

void Emission::read_row(const GroupState& state, bool first_only, std::vector<Value>& row) {
    row.clear();
    keys_.read(state.key, row);
    if (first_only || !layout_.has_second || (state.words[layout_.sets_word] & second_has_rows) == 0)
        return read_aggregates(layout_.aggregates, state.first(), row);
    merge_aggregates(layout_.aggregates, state.first(), state.second(layout_), merged_);
    read_aggregates(layout_.aggregates, merged_.view(), row);
}

Status Emission::take(const OnRow& on_row, const OnGone& on_gone) {
    writer_->begin(on_row, on_gone);
    for (const OwnedRow& copy : snapshots_)
        TRY(writer_->write(copy.key, copy.values));
    TRY(for_each_due([&](const GroupState& state, bool with_first) -> Status {
        const std::uint64_t sets = layout_.has_second ? state.words[layout_.sets_word] : first_has_rows;
        if (with_first && (sets & first_has_rows) != 0) {
            read_row(state, true, row_);
            TRY(writer_->write(state.key, row_));
            if ((sets & second_has_rows) == 0) return {};
        }
        read_row(state, false, row_);
        return writer_->write(state.key, row_);
    }));
    TRY(writer_->flush());
    forget_due();
    return {};
}

void Emission::forget_due() {
    for (const std::uint32_t index : dirty_)
        groups_.clear_flag(index, row_dirty);
    dirty_.clear();
    for (Window* window : due_windows_)
        window->is_due = false;
    due_windows_.clear();
    if (mode_ == Mode::every) forget_held();
    groups_.free_closing();
}

void Emission::forget_held() {
    held_ = groups_.flagged(held_, row_held);
    std::erase_if(held_, [this](std::uint32_t index) {
        const bool is_written = epoch_of(groups_.table().words(index)) < due_epoch_;
        if (is_written) groups_.clear_flag(index, row_held);
        return is_written;
    });
    for (auto& [start_ms, window] : groups_.windows())
        window.has_evicted_rows = window.has_evicted_rows && window.last_epoch >= due_epoch_;
    snapshots_.clear();
    written_epoch_ = due_epoch_;
    has_closing_rows_ = false;
}

}  // namespace weir::stream::detail
