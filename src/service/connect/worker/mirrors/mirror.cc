#include "connect/worker/mirrors/mirror.h"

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

using adapters::PostgresColumn;

// Its value does not depend on the order of `parts`.
std::uint32_t checksum_of_parts(const std::vector<std::string>& parts) {
    std::uint32_t sum = 0;
    for (const std::string& part : parts)
        sum += crc32c(0, part);
    return sum;
}

// Returns how many of the first `parts` were added since they had `checksum`, or nothing if they changed otherwise.
std::optional<std::size_t> count_added_parts(const std::vector<std::string>& parts, std::uint32_t checksum) {
    std::size_t added = 0;
    for (std::uint32_t sum = checksum_of_parts(parts); sum != checksum; sum -= crc32c(0, parts[added++]))
        if (added == parts.size()) return std::nullopt;
    return added;
}

std::uint32_t copied_version_of(const SlotTable& table) {
    std::vector<bool> is_read;
    for (std::size_t c = 0; c < table.source.columns.size(); c++)
        is_read.push_back(!table.state.columns[c].path.empty());
    return copied_version(table.source, true, is_read);
}

}  // namespace

std::uint32_t copied_version(const adapters::PostgresTable& table, bool is_mirror, const std::vector<bool>& is_read) {
    std::string layout, numbers;
    for (std::size_t c = 0; c < table.columns.size(); c++) {
        const PostgresColumn& column = table.columns[c];
        if (!is_read[c]) continue;
        layout += concat(column.name, '\0', column.type_id, ' ', column.modifier, ' ');
        numbers += concat(is_mirror ? column.altered_by : 0, ' ', column.number, ' ');
    }
    return crc32c(0, layout + (is_mirror ? table.partition_files : "") + numbers) | 1;
}

Status Mirror::inspect(adapters::PostgresTable now, bool is_published) {
    SourceTable& state = table_.state;
    const Job& job = table_.job;
    const bool is_first = state.columns.empty();
    const std::uint32_t copied = job.progress.slot.copied;
    const bool has_new_columns = std::ranges::any_of(now.columns, [&state](const PostgresColumn& column) {
        return std::ranges::count(state.columns, column.number, &MirroredColumn::number) == 0;
    });
    is_bound_ = has_cells_ = false;
    table_.must_save = true;
    // While a migration waits, as for a view that is being built, the mirror gets no changes and is not `running`.
    const bool has_unsent_values = !is_published || now.file != state.file ||
                                   now.dropped_columns != state.dropped_columns ||
                                   std::ssize(now.generated) < state.generated_columns;
    if (!is_published && now.has_column_list) state.dropped_lsn = TRY(parts_.reader.wal_mark());
    Result<bool> lacks_values =
        follow_columns(table_, now, has_unsent_values, [this] { return delete_rows_for_new_key(); });
    if (!lacks_values && lacks_values.error().code == Errc::overloaded) need_copy();
    if (TRY(std::move(lacks_values)) || is_first) need_copy();
    table_.source = std::move(now);
    TRY(notice_silent_changes(table_.source, has_new_columns));
    // Version 0.3 keeps no state of the table, and may have run since this one was stored.
    if (!job.definition.shares_slot && is_first && state.epoch.empty() && is_published &&
        copied == copied_version_of(table_)) {
        state.is_filled = true;
        set_state(MirrorState::running);
    } else if (!is_published || (!job.definition.shares_slot && copied == 0 && state.state == MirrorState::running)) {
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
    table_.state.is_filled = false;
    TRY(parts_.store.flush());
    TRY(rows_.bind_key());
    TRY(truncate());
    return parts_.store.flush();
}

// Needs a copy if rows may have changed without a message, and notes what it has seen.
Status Mirror::notice_silent_changes(const adapters::PostgresTable& now, bool has_new_columns) {
    SourceTable& state = table_.state;
    std::uint32_t altered = 0;
    for (const PostgresColumn& column : now.columns)
        altered = crc32c(altered, concat(column.number, ' ', column.altered_by, ' '));
    const auto labels = count_added_parts(now.enum_labels, state.enum_labels);
    const auto partitions = count_added_parts(now.partitions, state.partitions);
    // After DROP EXPRESSION, a generated column looks like a new one. But it has values, and may be between others.
    const auto generated = static_cast<std::int32_t>(now.generated.size());
    const bool has_lost_columns = now.dropped_columns != state.dropped_columns || generated < state.generated_columns;
    if (has_lost_columns) state.dropped_lsn = TRY(parts_.reader.wal_mark());
    // ALTER COLUMN ... USING can keep the type, but it rewrites the table. SET DEFAULT and GRANT do not, and TRUNCATE
    // and VACUUM FULL alter no column. Neither does SET UNLOGGED, which hides changes. PostgreSQL refuses that only for
    // a table that a publication names, as the source's own does.
    const bool may_have_been_unlogged = !table_.job.definition.said.publication.empty();
    const bool is_rewritten = now.file != state.file && (altered != state.altered || may_have_been_unlogged);
    // While nobody inspected, a new label may have been used and then renamed.
    const bool has_renamed_labels = !labels || (*labels > 0 && !has_inspected_);
    // A change may have the dropped column in the place of the new one, with the same name and type.
    const bool may_confuse_columns = has_new_columns && table_.job.progress.slot.lsn < state.dropped_lsn;
    const bool has_replaced_columns = has_new_columns && has_lost_columns;
    if (is_rewritten || has_renamed_labels || may_confuse_columns || has_replaced_columns || !partitions) {
        need_copy();
    } else if (state.state == MirrorState::running || copy_ || !new_partitions_.empty()) {
        std::vector<std::string> filled;
        for (const std::string& partition : std::span(now.partitions).first(*partitions))
            if (!TRY(parts_.reader.was_attached_empty(now, partition))) filled.push_back(partition);
        const bool needs_no_other = state.state == MirrorState::running;
        if (!filled.empty()) need_copy();
        if (!filled.empty() && needs_no_other) new_partitions_ = std::move(filled);
    }
    state.dropped_columns = now.dropped_columns;
    state.generated_columns = generated;
    state.file = now.file;
    state.altered = altered;
    state.partitions = checksum_of_parts(now.partitions);
    state.enum_labels = checksum_of_parts(now.enum_labels);
    return {};
}

void Mirror::set_state(MirrorState state) {
    table_.state.state = state;
    table_.must_save = true;
    if (!table_.job.definition.shares_slot)
        table_.job.progress.slot.copied = table_.state.state == MirrorState::running ? copied_version_of(table_) : 0;
}

void Mirror::need_copy() {
    copy_.reset();
    new_partitions_.clear();
    table_.state.waits_for.clear();
    set_state(MirrorState::copying);
}

// From version 18 on, changes may also have the generated columns.
std::vector<const PostgresColumn*> Mirror::without_generated(const std::vector<PostgresColumn>& logged) const {
    std::vector<const PostgresColumn*> columns;
    for (const PostgresColumn& column : logged)
        if (std::ranges::count(table_.source.generated, column.name) == 0) columns.push_back(&column);
    return columns;
}

bool Mirror::has_columns(const std::vector<PostgresColumn>& logged) const {
    return std::ranges::equal(without_generated(logged), table_.source.columns,
                              [](const PostgresColumn* one, const PostgresColumn& other) {
                                  return one->name == other.name && one->type_id == other.type_id;
                              });
}

// A relation message has no numbers, but its columns are in their order. So they are the first ones of the table,
// whatever their names were, unless one was dropped since.
void Mirror::find_cells(const std::vector<PostgresColumn>& logged) {
    const std::vector<const PostgresColumn*> columns = without_generated(logged);
    const std::vector<PostgresColumn>& known = table_.source.columns;
    has_cells_ = true;
    lacks_columns_ = columns.size() < known.size();
    bool fits = columns.size() <= known.size() &&
                (has_columns(logged) || table_.job.progress.slot.commit >= table_.state.dropped_lsn);
    cells_.assign(known.size(), -1);
    for (std::size_t c = 0; fits && c < known.size(); c++) {
        // The table may have had another REPLICA IDENTITY. A partitioned table's own one says nothing.
        const bool has_key = c < columns.size() && (columns[c]->is_key || table_.source.is_partitioned);
        // A change that is older than a column needs the value of older rows, and partitions may differ in that.
        const bool has_older_value = !known[c].has_missing || known[c].missing || table_.state.columns[c].path.empty();
        fits = (has_key || !known[c].is_key) &&
               (c < columns.size() ? columns[c]->type_id == known[c].type_id : has_older_value);
        if (c < columns.size()) cells_[c] = static_cast<int>(columns[c] - logged.data());
    }
    if (!fits) cells_.clear();
}

void Mirror::leave_to_copy() {
    if (table_.state.state != MirrorState::copying || !new_partitions_.empty() || (copy_ && copy_->notes_changes()))
        need_copy();
}

Status Mirror::take(const adapters::WalMessage& change, const std::vector<PostgresColumn>& logged,
                    std::uint32_t transaction) {
    const bool awaits_copy = table_.state.state == MirrorState::copying && !(copy_ && copy_->notes_changes());
    if (is_bound_ && !has_cells_) find_cells(logged);
    const bool truncates = change.kind == adapters::WalMessage::Kind::truncate;
    if (!is_bound_ || (awaits_copy && !table_.state.is_filled) ||
        (!truncates && (cells_.empty() || (awaits_copy && lacks_columns_)))) {
        leave_to_copy();
        return {};
    }
    if (truncates) return truncate();
    for (const adapters::PostgresRow* row : {&change.before, &change.after})
        if (!row->empty() && row->size() != logged.size())
            return Error{Errc::io, "PostgreSQL has sent a row that does not match its columns"};
    Status written = write_change(change, transaction);
    if (written || written.error().code != Errc::overloaded) return written;
    leave_to_copy();
    return {};
}

Status Mirror::write_change(const adapters::WalMessage& change, std::uint32_t transaction) {
    // A NULL in `before` is no value, because a partition may log less than its table says.
    rows_.read(change.before, cells_, before_, true);
    if (change.after.empty()) return remove(rows_.key_of(before_));
    rows_.read(change.after, cells_, after_);
    for (std::size_t f = 0; f < after_.size(); f++)
        if (after_[f].empty()) after_[f] = before_[f];
    const std::string key = rows_.key_of(after_), old_key = change.before.empty() ? key : rows_.key_of(before_);
    if (!rows_.takes_new_rows() &&
        (change.kind != adapters::WalMessage::Kind::update || TRY(stored_row(old_key)).empty())) {
        rows_.skip_new_row();
        return key != old_key ? remove(old_key) : Status();
    }
    // An UPDATE omits the large values that it has not changed. The mirror's row may be outdated before a copy, and a
    // copied row of another key may be newer than this change.
    const std::size_t sent = rows_.source_columns().size();
    const auto omits = [&] { return std::ranges::any_of(std::span(after_).first(sent), &std::string::empty); };
    const bool trusts_mirror = key == old_key && table_.state.state == MirrorState::running;
    if (change.kind == adapters::WalMessage::Kind::update && (rows_.has_kept_fields() || (trusts_mirror && omits()))) {
        Members stored = TRY(stored_row(old_key));
        for (std::size_t f = trusts_mirror ? 0 : sent; f < stored.size(); f++)
            if (after_[f].empty()) after_[f] = std::move(stored[f]);
    }
    const bool exists = !omits() || TRY(select_omitted(change, transaction));
    if (key != old_key) TRY(remove(old_key));
    return exists ? put(key) : remove(key);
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
Result<bool> Mirror::select_omitted(const adapters::WalMessage& change, std::uint32_t transaction) {
    std::vector<std::string> key;
    for (const std::size_t column : table_.source.key) {
        const auto at = static_cast<std::size_t>(cells_[column]);
        const bool is_sent = change.after[at].state == adapters::PostgresCell::State::text;
        if (!is_sent && change.before.empty())
            return make_error(Errc::unsupported, "PostgreSQL has sent a change of ", table_.source.name,
                              " without its key");
        key.emplace_back((is_sent ? change.after : change.before)[at].text);
    }
    const std::string line = TRY(parts_.reader.read_row(table_.source, rows_.source_columns(), key, transaction));
    if (line.empty()) return false;
    adapters::PostgresRow row;
    std::string scratch;
    adapters::parse_copy_line(line, row, scratch);
    if (row.size() != rows_.source_columns().size())
        return Error{Errc::io, "PostgreSQL has sent a row that does not match its columns"};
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
    TRY(check_may_remove_rows(table_, "a TRUNCATE in PostgreSQL would remove all its rows"));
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
    table_.state.is_filled = true;
    new_partitions_.clear();
    set_state(is_whole ? MirrorState::running : MirrorState::copying);
    return {};
}

Result<bool> Mirror::step(bool has_turn) {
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
