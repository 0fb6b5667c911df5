#include "connect/worker/mirrors/mirror_copy.h"

#include "base/limits.h"
#include "base/text.h"
#include "base/utf8.h"
#include "connect/worker/mirrors/mirror_columns.h"
#include "connect/worker/sinks/comparison.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::size_t piece_bytes_max = 4 * limits::mib, first_piece_rows = 256, piece_rows_max = 50'000;
constexpr std::size_t noted_changes_max = 4'000'000, suspect_keys_max = 10'000, listed_key_bytes_max = 300;
constexpr std::int64_t poll_writers_us = 50'000;

std::size_t hash_of_key(std::string_view stored_key) {
    return std::hash<std::string_view>()(stored_key);
}

}  // namespace

struct MirrorCopy::PieceRow {
    std::string key, stored_key, line;
    std::size_t checksum = 0;
    std::vector<std::size_t> column_checksums = {};  // only after a migration that may have changed the values
};

MirrorCopy::MirrorCopy(FollowedTable& table, const SourceParts& parts, MirrorRows& rows, bool writes,
                       std::vector<std::string> partitions)
    : table_(table), parts_(parts), rows_(rows), writes_(writes) {
    request_ = {{}, {}, std::move(partitions), first_piece_rows, piece_bytes_max};
}

Result<MirrorCopy::Step> MirrorCopy::step(bool has_turn) {
    if (table_.job.progress.slot.lsn < (piece_ ? piece_->lsn : until_lsn_)) return Step::waits;
    switch (phase_) {
        case Phase::start:
            writers_ = TRY(parts_.database.writers_of(*table_.source));
            break;
        case Phase::older_writers:
        case Phase::writers:
            if (!TRY(have_writers_ended())) return Step::waits;
            break;
        case Phase::turn:
            if (!has_turn) return Step::waits;
            if (writes_) TRY(parts_.database.prepare_copy());
            until_lsn_ = TRY(parts_.database.mark_log_end());
            break;
        case Phase::position:
            TRY(begin_noting());
            break;
        case Phase::pieces: {
            const bool is_last = piece_ && piece_->is_last;
            TRY(piece_ ? take_piece() : read_piece());
            if (!is_last) return Step::worked;
            until_lsn_ = TRY(parts_.database.mark_log_end());
            break;
        }
        case Phase::last_position:
            std::ranges::sort(copied_);
            TRY(parts_.store.flush());
            if (had_rows_) TRY(parts_.store.settle());
            break;
        case Phase::others:
            return had_rows_ && request_.partitions.empty() && TRY(remove_others()) ? Step::worked : Step::ended;
    }
    phase_ = static_cast<Phase>(static_cast<int>(phase_) + 1);
    return Step::worked;
}

Result<bool> MirrorCopy::have_writers_ended() {
    const std::int64_t now_us = table_.job.clock.monotonic_us();
    if (now_us < next_poll_us_) return false;
    const bool have_ended = TRY(parts_.database.have_ended(writers_));
    table_.state.waits_for =
        have_ended ? ""
                   : concat("its copy waits until these transactions in ", table_.database_name(), " end: ", writers_);
    next_poll_us_ = have_ended ? 0 : now_us + poll_writers_us;
    return have_ended;
}

Status MirrorCopy::begin_noting() {
    TRY(parts_.store.flush());
    TRY(parts_.store.settle());
    std::string first;
    TRY(rows_.scan_some(first, [](std::string_view, const MirrorRows::Values*) { return false; }));
    had_rows_ = !first.empty() || !writes_;
    writers_ = TRY(parts_.database.writers_of(*table_.source));
    if (!writes_) return {};
    table_.state.copies++;
    table_.state.copied_rows = 0;
    if (!request_.partitions.empty()) return {};
    table_.state.refused = 0;
    table_.state.refused_ms.clear();
    return {};
}

bool MirrorCopy::note_change(const std::string& stored_key) {
    if (notes_changes()) changed_.insert(hash_of_key(stored_key));
    return changed_.size() <= noted_changes_max;
}

Status MirrorCopy::read_piece() {
    request_.columns = rows_.source_columns();
    piece_ = TRY(parts_.database.read_piece(*table_.source, request_));
    return {};
}

Status MirrorCopy::take_piece() {
    const adapters::TablePiece piece = std::move(piece_).value();
    piece_.reset();
    std::vector<PieceRow> compared;
    adapters::DatabaseRow row;
    std::string scratch;
    Members members;
    for (std::string_view rest = piece.lines; !rest.empty();) {
        const std::string_view line = rest.substr(0, std::min(rest.find('\n'), rest.size() - 1) + 1);
        rest.remove_prefix(line.size());
        adapters::parse_copy_line(line, row, scratch);
        if (row.size() != rows_.source_columns().size()) return table_.misshapen_row();
        rows_.read(row, rows_.copied_cells(), members);
        const MirrorRows::Fitted& fitted = *TRY(rows_.fit(members));
        const std::size_t key_hash = hash_of_key(fitted.stored_key);
        const bool is_left_out = fitted.line.empty();
        if (had_rows_ && !is_left_out) copied_.push_back(key_hash);
        if (!is_left_out && changed_.contains(key_hash)) {
            counts_.unchecked++;
            continue;
        }
        if (!fitted.faults.empty() && writes_) TRY(rows_.report(rows_.key_of(members), fitted));
        if (!fitted.faults.empty() && !writes_)
            suspect(is_left_out ? 0 : key_hash, Difference::refused, rows_.key_of(members));
        else if (had_rows_ && !is_left_out)
            compared.push_back(
                {rows_.key_of(members), fitted.stored_key, fitted.line, rows_.fitted_checksum(),
                 table_.state.is_rewritten ? rows_.fitted_column_checksums() : std::vector<std::size_t>()});
        else if (!is_left_out)
            rows_.takes_new_rows() ? rows_.write(fitted.line) : rows_.skip_new_row();
    }
    request_.after.clear();
    for (std::size_t k = 0; k < table_.source->key.size() && !row.empty(); k++)
        request_.after.emplace_back(row[static_cast<std::size_t>(rows_.copied_cells()[table_.source->key[k]])].text);
    const std::size_t fitting_rows =
        piece.rows * (piece_bytes_max / 4 * 3) / std::max<std::size_t>(piece.lines.size(), 1);
    request_.rows_max = std::clamp<std::size_t>(fitting_rows, 1, std::min(8 * request_.rows_max, piece_rows_max));
    (writes_ ? table_.state.copied_rows : counts_.target_rows) += static_cast<std::int64_t>(piece.rows);
    TRY(compare(compared));
    Status read;
    TRY(parts_.store.flush(false, [&] {
        if (!piece.is_last) read = read_piece();
    }));
    return read;
}

Status MirrorCopy::compare(std::vector<PieceRow>& piece) {
    std::vector<std::string_view> keys;
    std::unordered_map<std::string_view, PieceRow*> by_key;
    for (PieceRow& row : piece)
        if (by_key.emplace(row.stored_key, &row).second) keys.emplace_back(row.stored_key);
    const std::size_t mixed_before = table_.state.mixed_ms.size();
    TRY(rows_.look_up(keys, [&](std::string_view stored_key, const MirrorRows::Values* values) {
        PieceRow& row = *by_key.at(stored_key);
        const bool is_equal = values != nullptr && rows_.checksum_of(*values) == row.checksum;
        if (!is_equal && !writes_)
            suspect(hash_of_key(stored_key), values == nullptr ? Difference::missing : Difference::changed, row.key);
        const bool skips = values == nullptr && !rows_.takes_new_rows();
        if (skips) rows_.skip_new_row();
        if (is_equal || !writes_ || skips) {
            row.line.clear();
            return true;
        }
        if (table_.state.is_rewritten)
            values == nullptr ? table_.note_mixed(0) : rows_.note_changed_columns(*values, row.column_checksums);
        if (values != nullptr && rows_.has_kept_fields()) {
            const Members stored = rows_.members_of(*values);
            for (std::size_t f = rows_.source_columns().size(); f < stored.size(); f++)
                row.line.insert(row.line.size() - 1, ',' + stored[f]);
        }
        return true;
    }));
    // A query checks the health before it reads, so the health goes first.
    if (table_.state.mixed_ms.size() > mixed_before) TRY(parts_.store.flush());
    for (const PieceRow& row : piece)
        if (writes_ && !row.line.empty()) rows_.write(row.line);
    return {};
}

// Returns false once it has seen all stored rows.
Result<bool> MirrorCopy::remove_others() {
    std::vector<std::string> others;
    const bool goes_on =
        TRY(rows_.scan_some(scanned_, [&](std::string_view stored_key, const MirrorRows::Values* values) {
            const std::size_t key_hash = hash_of_key(stored_key);
            counts_.rows++;
            const auto read = static_cast<std::size_t>(std::ranges::upper_bound(copied_, key_hash) -
                                                       std::ranges::lower_bound(copied_, key_hash));
            // Keys that differ in the database can be equal here, as after a MASK.
            for (std::size_t row = 1; row < read && !writes_; row++)
                suspect(key_hash, Difference::merged, rows_.key_of(rows_.members_of(*values)));
            if (changed_.contains(key_hash) || read > 0) return true;
            others.push_back(rows_.key_of(rows_.members_of(*values)));
            if (!writes_) suspect(key_hash, Difference::extra, others.back());
            return true;
        }));
    // A copy cannot tell whether a DELETE has removed them, or a TRUNCATE.
    if (writes_ && !others.empty())
        TRY(check_may_remove_rows(
            table_, concat("this copy would remove the rows that ", table_.database_name(), " no longer has")));
    for (std::size_t at = 0; writes_ && at < others.size(); at++)
        if (const std::string& line = TRY(rows_.fit_deletion(others[at]))->line; !line.empty()) rows_.write(line);
    TRY(parts_.store.flush());
    return goes_on;
}

void MirrorCopy::suspect(std::size_t key_hash, Difference kind, const std::string& key) {
    suspects_.push_back({key_hash, kind});
    if (suspect_keys_.size() < suspect_keys_max)
        suspect_keys_.push_back(printable(cut_utf8(rows_.shown_key(key), listed_key_bytes_max)));
}

Verification MirrorCopy::verification() const {
    constexpr std::array names{"missing ", "extra ", "changed ", "refused ", "merged "};
    Verification result = counts_;
    for (std::size_t at = 0; at < suspects_.size(); at++) {
        const auto [key_hash, kind] = suspects_[at];
        if (changed_.contains(key_hash)) {
            result.unchecked++;
            continue;
        }
        const bool is_missing = kind == Difference::missing || kind == Difference::merged || key_hash == 0;
        (kind == Difference::extra ? result.extra : is_missing ? result.missing : result.changed)++;
        if (at < suspect_keys_.size() && result.differences.size() < differences_listed_max)
            result.differences.push_back(
                concat(names.at(static_cast<std::size_t>(kind)), table_.state.target, ' ', suspect_keys_[at]));
    }
    return result;
}

}  // namespace weir::connect
