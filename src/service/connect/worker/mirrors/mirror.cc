#include "connect/worker/mirrors/mirror.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "connect/worker/mirrors/mirror_columns.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string_view>
#include <utility>

namespace weir::connect {
namespace {

using adapters::DatabaseColumn;

constexpr std::int64_t rest_per_copy_time = 4;

std::uint32_t copied_version_of(const FollowedTable& table) {
    std::vector<bool> is_read;
    for (std::size_t c = 0; c < table.source->columns.size(); c++)
        is_read.push_back(!table.state.columns[c].path.empty());
    return copied_version(*table.source, true, is_read);
}

}  // namespace

std::uint32_t copied_version(const adapters::DatabaseTable& table, bool is_mirror, const std::vector<bool>& is_read) {
    std::string layout, numbers;
    for (std::size_t c = 0; c < table.columns.size(); c++) {
        const DatabaseColumn& column = table.columns[c];
        if (!is_read[c]) continue;
        layout += concat(column.name, '\0', column.type_id, ' ', column.modifier, ' ');
        numbers += concat(is_mirror ? column.altered_by : 0, ' ', column.number, ' ');
    }
    return crc32c(0, layout + (is_mirror ? table.partition_files : "") + numbers) | 1;
}

Status Mirror::inspect(std::shared_ptr<const adapters::DatabaseTable> now, bool is_published) {
    SourceTable& state = table_.state;
    const Job& job = table_.job;
    const bool is_first = state.columns.empty();
    const std::uint32_t copied = job.progress.slot.copied;
    const bool has_new_columns = std::ranges::any_of(now->columns, [&state](const DatabaseColumn& column) {
        return std::ranges::count(state.columns, column.number, &MirroredColumn::number) == 0;
    });
    is_bound_ = has_cells_ = false;
    table_.must_save = true;
    // While a migration waits, as for a view that is being built, the mirror gets no changes and is not `running`.
    const bool has_unsent_values = TRY(parts_.database.has_unsent_values(table_, *now, is_published));
    Result<bool> lacks_values =
        follow_columns(table_, *now, has_unsent_values, [this] { return delete_rows_for_new_key(); });
    if (!lacks_values && lacks_values.error().code == Errc::overloaded) need_copy();
    if (TRY(std::move(lacks_values)) || is_first) need_copy();
    table_.source = std::move(now);
    TRY(notice_silent_changes(has_new_columns));
    // Version 0.3 keeps no state of the table, and may have run since this one was stored.
    if (job.definition.has_only_slot_state() && is_first && state.epoch.empty() && is_published &&
        copied == copied_version_of(table_)) {
        state.is_filled = true;
        set_state(MirrorState::running);
    } else if (!is_published ||
               (job.definition.has_only_slot_state() && copied == 0 && state.state == MirrorState::running)) {
        need_copy();
    }
    TRY(rows_.bind());
    for (auto& [key, members] : unflushed_)
        members.clear();
    if (copy_) copy_->forget_piece();
    is_bound_ = has_inspected_ = true;
    set_state(state.state == MirrorState::running ? MirrorState::running : MirrorState::copying);
    return {};
}

Status Mirror::delete_rows_for_new_key() {
    need_copy();
    if (std::exchange(table_.state.is_filled, false)) table_.note_mixed(0);
    TRY(parts_.store.flush());
    TRY(rows_.bind_key());
    TRY(truncate());
    return parts_.store.flush();
}

Status Mirror::notice_silent_changes(bool has_new_columns) {
    const bool is_running = table_.state.state == MirrorState::running;
    const MirrorInspection inspection{has_new_columns, !has_inspected_,
                                      is_running || copy_ || !new_partitions_.empty()};
    SilentChanges changes = TRY(parts_.database.notice_silent_changes(table_, inspection));
    if (!changes.needs_copy && changes.filled_partitions.empty()) return {};
    need_copy();
    table_.state.is_rewritten |= changes.rewrites_values && table_.state.is_filled;
    if (is_running && !changes.needs_copy) new_partitions_ = std::move(changes.filled_partitions);
    return {};
}

void Mirror::set_state(MirrorState state) {
    table_.state.state = state;
    table_.must_save = true;
    if (table_.job.definition.has_only_slot_state())
        table_.job.progress.slot.copied = table_.state.state == MirrorState::running ? copied_version_of(table_) : 0;
}

void Mirror::queue_copy() {
    if (table_.state.state == MirrorState::running) {
        need_copy();
        starts_us_ = rested_us_;
    }
    has_queued_copy_ |= copy_ && copy_->notes_changes();
}

void Mirror::need_copy() {
    has_queued_copy_ = false;
    copy_.reset();
    new_partitions_.clear();
    table_.state.waits_for.clear();
    set_state(MirrorState::copying);
}

bool Mirror::has_columns(const std::vector<DatabaseColumn>& logged) const {
    return table_.source != nullptr && parts_.database.has_columns(*table_.source, logged);
}

void Mirror::leave_to_copy() {
    if (table_.state.state != MirrorState::copying || !new_partitions_.empty() || (copy_ && copy_->notes_changes()))
        need_copy();
}

Status Mirror::take(const adapters::LogMessage& change, const std::vector<DatabaseColumn>& logged,
                    std::uint32_t transaction) {
    const bool awaits_copy = table_.state.state == MirrorState::copying && !(copy_ && copy_->notes_changes());
    if (is_bound_ && !std::exchange(has_cells_, true)) {
        cells_ = parts_.database.find_cells(table_, logged);
        CHECK(cells_.empty() || cells_.size() == table_.source->columns.size());
        lacks_columns_ = std::ranges::count(cells_, -1) > 0;
    }
    const bool truncates = change.kind == adapters::LogMessage::Kind::truncate;
    if (!is_bound_ || (awaits_copy && !table_.state.is_filled) ||
        (!truncates && (cells_.empty() || (awaits_copy && lacks_columns_)))) {
        leave_to_copy();
        return {};
    }
    if (truncates) return truncate();
    for (const adapters::DatabaseRow* row : {&change.before, &change.after})
        if (!row->empty() && row->size() != logged.size()) return table_.misshapen_row();
    Status written = write_change(change, transaction);
    if (written || written.error().code != Errc::overloaded) return written;
    leave_to_copy();
    return {};
}

Status Mirror::write_change(const adapters::LogMessage& change, std::uint32_t transaction) {
    // A NULL in `before` is no value, because a partition may log less than its table says.
    rows_.read(change.before, cells_, before_, true);
    if (change.after.empty()) return remove(rows_.key_of(before_));
    rows_.read(change.after, cells_, after_);
    for (std::size_t f = 0; f < after_.size(); f++)
        if (after_[f].empty()) after_[f] = before_[f];
    const std::string key = rows_.key_of(after_), old_key = change.before.empty() ? key : rows_.key_of(before_);
    if (!rows_.takes_new_rows() &&
        (change.kind != adapters::LogMessage::Kind::update || TRY(stored_row(old_key)).empty())) {
        rows_.skip_new_row();
        return key != old_key ? remove(old_key) : Status();
    }
    // An UPDATE omits the large values that it has not changed. The mirror's row may be outdated before a copy, and a
    // copied row of another key may be newer than this change.
    const std::size_t sent = rows_.source_columns().size();
    const auto omits = [&] { return std::ranges::any_of(std::span(after_).first(sent), &std::string::empty); };
    const bool trusts_mirror = key == old_key && table_.state.state == MirrorState::running;
    if (change.kind == adapters::LogMessage::Kind::update && (rows_.has_kept_fields() || (trusts_mirror && omits()))) {
        Members stored = TRY(stored_row(old_key));
        for (std::size_t f = trusts_mirror ? 0 : sent; f < stored.size(); f++)
            if (after_[f].empty()) after_[f] = std::move(stored[f]);
    }
    const bool exists = !omits() || TRY(select_omitted(change, transaction));
    if (key != old_key) TRY(remove(old_key));
    return exists ? put(key) : remove(key);
}

Result<bool> Mirror::may_have_key(const adapters::DatabaseRow& row, const std::vector<DatabaseColumn>& logged) {
    const Cells cells = is_current() ? parts_.database.find_cells(table_, logged) : Cells();
    if (cells.empty()) return true;
    rows_.read(row, cells, after_);
    return !TRY(stored_row(rows_.key_of(after_))).empty();
}

Result<Members> Mirror::stored_row(const std::string& key) {
    if (const auto found = unflushed().find(key); found != unflushed_.end()) return found->second;
    TRY(parts_.store.settle());
    const std::string stored_key = TRY(rows_.fit_deletion(key))->stored_key;
    Members members;
    TRY(rows_.look_up({stored_key}, [&](std::string_view, const MirrorRows::Values* values) {
        if (values != nullptr) members = rows_.members_of(*values);
        return true;
    }));
    return members;
}

// Returns false if the row is gone by now. If its values are newer than the change, a later change has them too.
Result<bool> Mirror::select_omitted(const adapters::LogMessage& change, std::uint32_t transaction) {
    std::vector<std::string> key;
    for (const std::size_t column : table_.source->key) {
        const auto at = static_cast<std::size_t>(cells_[column]);
        const bool is_sent = change.after[at].state == adapters::DatabaseCell::State::text;
        if (!is_sent && change.before.empty())
            return make_error(Errc::unsupported, table_.database_name(), " has sent a change of ", table_.source->name,
                              " without its key");
        key.emplace_back((is_sent ? change.after : change.before)[at].text);
    }
    const std::string line = TRY(parts_.database.read_row(*table_.source, rows_.source_columns(), key, transaction));
    if (line.empty()) return false;
    adapters::DatabaseRow row;
    std::string scratch;
    adapters::parse_copy_line(line, row, scratch);
    if (row.size() != rows_.source_columns().size()) return table_.misshapen_row();
    rows_.read(row, rows_.copied_cells(), before_);
    for (std::size_t f = 0; f < after_.size(); f++)
        if (after_[f].empty()) after_[f] = std::move(before_[f]);
    return true;
}

Status Mirror::put(const std::string& key) {
    const MirrorRows::Fitted& row = *TRY(rows_.fit(after_));
    if (!row.faults.empty()) TRY(rows_.report(key, row));
    if (row.line.empty()) return remove(key);
    write(key, row, after_);
    return {};
}

Status Mirror::remove(const std::string& key) {
    const MirrorRows::Fitted& row = *TRY(rows_.fit_deletion(key));
    if (!row.line.empty()) write(key, row, {});
    return {};
}

void Mirror::write(const std::string& key, const MirrorRows::Fitted& row, const Members& members) {
    rows_.write(row.line);
    unflushed()[key] = members;
    if (copy_ && !copy_->note_change(row.stored_key)) copy_.reset();
}

std::unordered_map<std::string, Members>& Mirror::unflushed() {
    if (std::exchange(flushes_, parts_.store.flushes()) != flushes_ && !unflushed_.empty()) unflushed_ = {};
    return unflushed_;
}

// The position has not passed the TRUNCATE yet, so another run would repeat these deletions.
Status Mirror::truncate() {
    TRY(check_may_remove_rows(table_, concat("a TRUNCATE in ", table_.database_name(), " would remove all its rows")));
    if (copy_ && copy_->notes_changes()) copy_.reset();  // its piece may be older
    std::vector<std::string> keys;
    for (const auto& [key, members] : unflushed())
        keys.push_back(key);
    TRY(parts_.store.settle());
    std::string after;
    for (bool goes_on = true; goes_on; keys.clear()) {
        goes_on = TRY(rows_.scan_some(after, [&](std::string_view, const MirrorRows::Values* values) {
            keys.push_back(rows_.key_of(rows_.members_of(*values)));
            return true;
        }));
        for (const std::string& key : keys)
            TRY(remove(key));
        if (parts_.store.is_full(true)) TRY(parts_.store.flush());
    }
    return {};
}

void Mirror::verify() {
    is_verifying_ = true;
    verification_ = {};
}

Status Mirror::end_copy() {
    const bool is_whole = !rows_.has_skipped_rows();
    if (!table_.staged.empty()) {
        TRY(parts_.store.flush());
        TRY(switch_staged_columns(table_));
        TRY(rows_.bind());
    }
    // Queries must see the last rows before they are let in.
    if (!table_.state.is_filled || !table_.state.mixed_ms.empty()) {
        TRY(parts_.store.flush());
        TRY(parts_.store.settle());
    }
    table_.state.mixed_ms.clear();
    table_.state.is_rewritten = false;
    table_.state.is_filled = true;
    new_partitions_.clear();
    const std::int64_t now_us = table_.job.clock.monotonic_us();
    rested_us_ = now_us + rest_per_copy_time * (now_us - copy_began_us_);
    if (has_queued_copy_) starts_us_ = rested_us_;
    set_state(!std::exchange(has_queued_copy_, false) && is_whole ? MirrorState::running : MirrorState::copying);
    return {};
}

Result<bool> Mirror::step(bool has_turn) {
    const std::int64_t now_us = table_.job.clock.monotonic_us();
    if (now_us < starts_us_) return false;
    if (!holds_turn()) copy_began_us_ = now_us;
    if (!copy_)
        copy_ = std::make_unique<MirrorCopy>(table_, parts_, rows_, table_.state.state == MirrorState::copying,
                                             new_partitions_);
    const MirrorCopy::Step done = TRY(copy_->step(has_turn));
    if (done != MirrorCopy::Step::ended) return done == MirrorCopy::Step::worked;
    if (copy_->writes()) {
        TRY(end_copy());
    } else {
        verification_ = copy_->verification();
        for (const std::string& name : misnamed_columns(table_))
            verification_.differences.push_back(printable(concat("column ", table_.state.target, ' ', name)));
        is_verifying_ = false;
    }
    copy_.reset();
    TRY(parts_.store.flush());
    return true;
}

}  // namespace weir::connect
