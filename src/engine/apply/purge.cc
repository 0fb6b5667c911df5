#include "apply/purge.h"

#include "apply/detail/state.h"
#include "apply/kinds/kinds.h"
#include "apply/tables.h"
#include "base/number_text.h"
#include "obs/log.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t deletion_name_digits = 20;  // so that names sort as indexes do
constexpr std::int64_t room_retry_us = 10'000'000;
constexpr std::int64_t old_files_grace_us = 1'000'000;  // for consumers and sinks that have just listed them

}  // namespace

// The record of a DELETE, which is its last entry. add() names it by that entry's index.
CatalogKinds deletion_kinds() {
    return {{.name = deletion_kind_name,
             .noun = "deletion",
             .nouns = "deletions",
             .since = Format::v4,
             .members = {{.name = "key", .bytes_max = limits::kib},
                         {.name = "relation", .bytes_max = limits::kib},
                         {.name = "statement", .bytes_max = 4 * limits::kib},
                         {.name = "deleted", .bytes_max = 20},
                         {.name = "stream", .bytes_max = 20}},  // the id under which sys.changes lists it
             .count_max = 100,
             .bytes_max = 16 * limits::mib}};
}

void Applier::Purge::recover() {
    const auto records = objects_of(self_.objects_.all(), *find_catalog_kind(deletion_kind_name));
    if (!records.empty()) wanted_ = LogIndex(leading_number<std::uint64_t>(records.back().first));
    const auto marker = os::read_file(self_.disk_, marker_path(), limits::kib);
    const std::uint64_t erased = marker ? leading_number<std::uint64_t>(marker.value()) : 0;
    self_.counters_.erased_index = std::min(erased, wanted_.value);
}

Status Applier::Purge::add(log::ObjectPut record, std::int64_t append_ms) {
    const CatalogKind& kind = *find_catalog_kind(deletion_kind_name);
    if (const auto records = objects_of(self_.objects_.all(), kind); records.size() >= kind.count_max)
        TRY(self_.change_objects(self_.objects_.drop({kind.name, std::string(records.front().first)})));
    record.name = std::to_string(self_.applied_.value);
    record.name.insert(0, deletion_name_digits - record.name.size(), '0');
    TRY(self_.change_objects(self_.objects_.put(record, append_ms)));
    wanted_ = self_.applied_;
    if (!self_.writes_rows()) return {};
    self_.counters_.deletions++;
    const ObjectId stream = ObjectId::from_packed(leading_number<std::uint64_t>(record.body[4]));
    if (self_.streams_.contains(stream)) self_.record_change(stream, record.body[1], {record.body[0], record.body[2]});
    TRY(self_.begin_rows());
    std::string drops;
    const auto names = TRY(self_.database_->prepare("SELECT name FROM sqlite_master WHERE name GLOB 'keys_*'"));
    while (TRY(names->step()))
        drops += "DROP TABLE " + store::quote_name(names->column(0).text) + ";";
    return self_.database_->exec(drops);
}

void Applier::Purge::go_to(Step step) {
    static constexpr std::array texts{"",
                                      "rewrite segments",
                                      "rewrite the state of flows",
                                      "rewrite the state of flows",
                                      "rewrite view.db",
                                      "wait for queries that still read the old view.db",
                                      "remove old files",
                                      "remove the old write-ahead log, once all running nodes have it",
                                      "wait for a backup, copy or scrub that still has old files"};
    step_ = step;
    self_.counters_.erasing = texts.at(static_cast<std::size_t>(step));
}

void Applier::Purge::wait_for_room(Step step) {
    step_ = step;
    retry_us_ = self_.clock_.monotonic_us() + room_retry_us;
    self_.counters_.erasing = "wait for disk space: it needs the size of data.mdb, then three times that of view.db";
}

bool Applier::Purge::take_state_turn() {
    if (step_ != Step::state || self_.clock_.monotonic_us() < retry_us_) return false;
    go_to(Step::checkpoint);
    return true;
}

void Applier::Purge::checkpoint_done(bool has_rewritten_state) {
    if (step_ != Step::checkpoint) return;
    has_rewritten_state ? go_to(Step::rows) : wait_for_room(Step::state);
}

// They are hard links to segments, and copies of the stores (shard/copy_server.h).
std::vector<std::string> Applier::Purge::copies_under_way() const {
    auto names = self_.disk_.list(self_.options_.dir + ".outgoing");
    return names ? std::move(names).value() : std::vector<std::string>();
}

// Their names begin with their first offset. The thread that writes them does the same, but only when it has time.
void Applier::Purge::remove_old_column_files() {
    for (const auto& [id, stream] : self_.streams_) {
        for (PartitionNo p = 0; p < std::ssize(stream->partitions); p++) {
            const std::int64_t start = stream->partition(p).start_offset();
            if (start == 0) continue;
            const std::string dir = columns_dir(self_.options_.dir, id, p) + '/';
            const auto names = self_.disk_.list(dir);
            for (const std::string& name : names ? names.value() : std::vector<std::string>())
                if (leading_number<std::int64_t>(name) < start) (void)self_.disk_.remove(dir + name);
        }
    }
}

Result<bool> Applier::Purge::step(std::int64_t now_us) {
    while (now_us >= retry_us_ && TRY(take_step(now_us))) {  // ends: the last step leads to none
    }
    return step_ != Step::none;
}

Result<bool> Applier::Purge::take_step(std::int64_t now_us) {
    switch (step_) {
        case Step::none:
            if (wanted_.value <= self_.counters_.erased_index) return false;
            round_ = wanted_;
            self_.want_checkpoint();
            break;
        case Step::segments:
            if (self_.rewritten() < round_) return false;
            break;
        case Step::state:
            self_.checkpoint_wanted_ = self_.changed_beside_log_ = true;
            return false;
        case Step::checkpoint:
            return false;
        case Step::rows: {
            TRY(self_.commit_rows(false));
            const std::uint64_t free_bytes = TRY(self_.disk_.free_bytes(self_.options_.dir));
            const Status done = self_.database_->rewrite(free_bytes - std::min(free_bytes, limits::disk_reserve_bytes));
            if (done) break;
            if (done.error().code == Errc::corrupt) return done.error();
            obs::log(obs::Level::warning, "deletion_waits", {{"error", done.error().detail}});
            wait_for_room(Step::rows);
            return false;
        }
        case Step::rows_log: {
            if (self_.in_transaction_) TRY(self_.commit_rows(false));
            const bool is_empty = TRY(self_.database_->checkpoint_truncate());
            self_.hold_readers(!is_empty);
            if (!is_empty) return false;
            // No query has an older snapshot, so none needs the files that RETAIN and DROP have left.
            for (Unlink& file : self_.unlinks_)
                if (file.after <= round_) file.due_us = std::min(file.due_us, now_us + old_files_grace_us);
            break;
        }
        case Step::old_files:
            if (!self_.unlinks_.empty() && self_.unlinks_.front().after <= round_) return false;
            remove_old_column_files();
            copies_ = copies_under_way();
            break;
        case Step::log:
            if (self_.outputs_.clear_log && !self_.outputs_.clear_log(round_)) return false;
            break;
        case Step::copies:
            if (std::ranges::find_first_of(copies_, copies_under_way()) != copies_.end()) return false;
            TRY(os::replace_file(self_.disk_, marker_path(), concat(round_.value, '\n')));
            self_.counters_.erased_index = round_.value;
            go_to(Step::none);
            return true;
    }
    go_to(static_cast<Step>(static_cast<int>(step_) + 1));
    return true;
}

}  // namespace weir::apply
