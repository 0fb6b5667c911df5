#include "replica/flusher.h"

#include "log/entry.h"
#include "obs/log.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>

namespace weir::replica {
namespace {

constexpr std::int64_t watch_every_us = 250'000;
constexpr std::uint64_t watch_every_bytes = 16ull << 20;
constexpr std::int64_t retry_full_us = 100'000;
constexpr std::int64_t full_check_every_us = 2'000'000;

}  // namespace

Flusher::Flusher(std::unique_ptr<log::Wal> wal, os::Disk& disk, std::string data_dir, std::uint64_t disk_reserve_bytes,
                 Clock& clock, Outputs outputs)
    : wal_(std::move(wal)),
      disk_(disk),
      data_dir_(std::move(data_dir)),
      disk_reserve_bytes_(disk_reserve_bytes),
      clock_(clock),
      outputs_(std::move(outputs)) {}

void Flusher::watch_disk() {
    const std::int64_t now_us = clock_.monotonic_us();
    if (now_us < next_watch_us_ && bytes_since_watch_ < watch_every_bytes && !is_checking_log()) return;
    next_watch_us_ = now_us + watch_every_us;
    bytes_since_watch_ = 0;
    // A file whose name is gone can still be written to and synced, for nobody who comes later.
    const std::string wal_dir = data_dir_ + "/wal";
    if (const auto is_there = disk_.exists(wal_dir); is_there && !is_there.value())
        return outputs_.fatal(
            {Errc::io, wal_dir + " is gone: the data directory was removed or replaced while the server was running"});
    heal_log();
    if (const Status removed = remove_old_files(); !removed && removed.error().code != Errc::disk_full)
        return outputs_.fatal(removed.error());
    const auto free_bytes = disk_.free_bytes(data_dir_);
    if (!free_bytes) return;
    const std::uint64_t reserve_bytes = std::max(disk_reserve_bytes_, disk_space_wanted_.load());
    const bool full = free_bytes.value() < reserve_bytes;
    if (counters_.disk_full.exchange(full) == full) return;
    obs::log(full ? obs::Level::error : obs::Level::info, full ? "disk_full" : "disk_has_room",
             {{"free_bytes", std::to_string(free_bytes.value())}, {"reserve_bytes", std::to_string(reserve_bytes)}});
    outputs_.disk_full(full);
}

// What a damaged file held is still in memory, or applied. So the next checkpoint saves it.
void Flusher::heal_log() {
    std::vector<log::WalDamage> checks;
    const std::size_t held = checks_.drain_held(checks);
    const auto before = damage_.get();
    checks.push_back(*before);
    const bool checks_all = held > 0 || clock_.monotonic_us() >= next_full_check_us_;
    if (checks_all) next_full_check_us_ = clock_.monotonic_us() + full_check_every_us;
    const log::WalDamage damage =
        wal_->find_damage(*std::ranges::max_element(checks, {}, &log::WalDamage::sequence), checks_all);
    if (damage.sequence > before->sequence) {
        obs::log(obs::Level::error, "damage_found", {{"what", damage.what}});
        damage_.set(std::make_shared<log::WalDamage>(damage));
    }
    checks_.release(held);
    if (damage.sequence == 0 && before->sequence == 0) return;
    const Result<bool> is_gone = wal_->leave_files(damage_.get()->sequence);
    if (!is_gone && is_gone.error().code != Errc::disk_full) return outputs_.fatal(is_gone.error());
    if (is_gone && is_gone.value()) {
        obs::log(obs::Level::warning, "file_healed", {{"file", data_dir_ + "/wal"}});
        counters_.healed_files++;
        damage_.set(std::make_shared<log::WalDamage>());
    } else if (outputs_.log_is_damaged) {
        outputs_.log_is_damaged();
    }
}

Status Flusher::remove_old_files() {
    if (clearing_ == cleared_) {
        const std::uint64_t wanted = clear_wanted_;
        if (wanted <= cleared_) return {};
        clearing_sequence_ = TRY(wal_->remove_spares());
        clearing_ = wanted;
    }
    if (!TRY(wal_->leave_files(clearing_sequence_))) {
        if (outputs_.log_is_unwanted) outputs_.log_is_unwanted(is_clearing_urgent_);
        return {};
    }
    TRY(disk_.sync_dir(data_dir_ + "/wal"));
    cleared_ = clearing_;
    return {};
}

Status Flusher::announce_format(const FlushJob::Item& item) {
    if (item.entry_type != static_cast<std::uint8_t>(consensus::EntryType::command)) return {};
    const auto entry = item.buffer ? log::decode_entry(*item.buffer) : log::decode_entry(item.own);
    if (!entry) return {};  // apply reports it, if it is ever committed
    for (const log::Section& section : entry.value().sections) {
        const auto* raise = std::get_if<log::RaiseFormat>(&section);
        if (raise == nullptr) continue;
        TRY(outputs_.before_format(raise->to));
        if (raise->to == format_newest) outputs_.before_format = nullptr;
        break;
    }
    return {};
}

std::int64_t Flusher::step() {
    watch_disk();
    if (jobs_.empty()) return watch_every_us;

    std::vector<log::WalEntry> entries;
    std::map<ShardId, message::Persisted> persisted;
    std::uint64_t bytes = 0;
    std::vector<log::WalPlace> places;
    auto append = [&]() -> Status {
        if (entries.empty()) return {};
        places.clear();
        TRY(wal_->append(entries, places));
        for (std::size_t i = 0; i < entries.size(); i++)
            persisted[entries[i].shard].entries.push_back({entries[i].index, entries[i].term, places[i]});
        entries.clear();
        return {};
    };
    auto write_all = [&]() -> Status {
        for (const auto& job : jobs_) {
            if (job.hard_state) {
                TRY(append());  // order within the log is order of the jobs
                TRY(wal_->append_start(job.shard, job.start));
                persisted[job.shard].hard_states++;
            }
            for (const auto& item : job.items) {
                if (outputs_.before_format) TRY(announce_format(item));
                log::WalEntry entry{job.shard, item.index, item.term, item.entry_type, {}};
                if (item.buffer) {
                    entry.payload.assign(item.buffer->owned.begin(), item.buffer->owned.end());
                    bytes += item.buffer->bytes;
                } else {
                    entry.payload.push_back(item.own);
                    bytes += item.own.size();
                }
                entries.push_back(std::move(entry));
            }
        }
        return append();
    };
    const auto written = write_all();
    if (!written) {
        if (written.error().code != Errc::disk_full) {
            outputs_.fatal(written.error());
            return retry_full_us;
        }
        // The reserve was not enough. Nothing of this is acknowledged; jobs stay and are tried again (a record that was
        // written already is superseded by its repetition), and admission turns away what comes.
        if (!counters_.disk_full.exchange(true)) {
            obs::log(obs::Level::error, "disk_full", {{"error", written.error().detail}});
            outputs_.disk_full(true);
        }
        next_watch_us_ = clock_.monotonic_us() + retry_full_us;
        return retry_full_us;
    }
    const std::int64_t before_us = clock_.monotonic_us();
    const auto synced = wal_->sync();
    if (!synced) {
        // Never tried again: after a failed fdatasync the page cache may have dropped what it could not write.
        outputs_.fatal(synced.error());
        return retry_full_us;
    }
    const std::int64_t took_us = clock_.monotonic_us() - before_us;
    jobs_.clear();

    counters_.flushes.fetch_add(1, std::memory_order_relaxed);
    counters_.bytes.fetch_add(bytes, std::memory_order_relaxed);
    counters_.wal_bytes = wal_->bytes_in_use();
    bytes_since_watch_ += bytes;
    if (outputs_.flushed) outputs_.flushed(took_us);
    for (auto& [shard, told] : persisted)
        outputs_.persisted(shard, std::move(told));
    ShardId which;
    if (wal_->wants_checkpoint(which)) outputs_.wants_checkpoint(which);
    return watch_every_us;
}

}  // namespace weir::replica
