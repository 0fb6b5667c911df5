#include "catalog/trial.h"

#include "apply/applier.h"
#include "base/limits.h"
#include "catalog/local_catalog.h"
#include "os/temp_folder.h"

#include <deque>
#include <utility>
#include <vector>

namespace weir::catalog {
namespace {

constexpr const char* trials_folder = "/trials";
constexpr std::uint64_t trial_map_bytes = 16 * limits::mib;

class TrialShard final : public Trial, public shard::Handle {
  public:
    TrialShard(shard::Handle& running, os::TempFolder folder) : running_(running), folder_(std::move(folder)) {}

    Status start(const Catalog& original, os::Disk& disk, Clock& clock) {
        apply::ApplyOptions options;
        options.shard = id();
        options.dir = options.wal_dir = folder_.path();
        options.checkpoint_every_us = INT64_MAX / 2;
        options.database.cache_kib = 1024;
        // Nothing here has to last, so a checkpoint that apply begins is never written.
        const auto ignore = [](auto&&...) {};
        apply::Applier::Outputs outputs{[this](auto now) { catalog_.on_definitions(std::move(now)); },
                                        ignore,
                                        ignore,
                                        ignore,
                                        ignore,
                                        ignore,
                                        ignore,
                                        ignore,
                                        ignore,
                                        ignore};
        outputs.repair_run = ignore;
        catalog_.attach(*this);
        catalog_.set_retain_setting(original.retain_setting_ms());
        catalog_.set_public_key_finder([&original](std::string_view stream) { return original.public_key_of(stream); });
        const auto definitions = original.snapshot();
        state_ = TRY(stream::open_lmdb(folder_.path() + "/state", trial_map_bytes));
        applier_ = TRY(apply::Applier::open(std::move(options), disk, clock, *state_, std::move(outputs)));
        pasts_ = TRY(read_pasts(running_, clock));
        TRY(applier_->adopt(*definitions, pasts_));
        TRY(applier_->settle(true));
        return {};
    }

    Catalog& catalog() override { return catalog_; }
    const Pasts& pasts() const override { return pasts_; }
    Status health() const override { return health_; }

    ShardId id() const override { return running_.id(); }
    bool take(replica::IngestRequest&&) override { return false; }
    // The catalog proposes a statement's second entry while its first is being applied.
    bool propose(shard::Control&& control) override {
        proposed_.push_back(std::move(control));
        if (std::exchange(is_applying_, true)) return true;
        for (; !proposed_.empty(); proposed_.pop_front()) {
            const shard::Control& next = proposed_.front();
            bool is_answered = false;
            if (health_) health_ = apply_control(next, is_answered);
            if (!health_ && !is_answered && next.applied) next.applied({}, health_);
        }
        is_applying_ = false;
        return true;
    }
    std::int64_t append_clock_ms() const override { return running_.append_clock_ms(); }
    record::FingerprintKey fingerprint_key() const override { return running_.fingerprint_key(); }
    bool ready() const override { return true; }
    bool disk_full() const override { return running_.disk_full(); }
    LogIndex committed() const override { return applier_->visible(); }
    LogIndex visible() const override { return applier_->visible(); }
    bool wait_visible(LogIndex, std::chrono::milliseconds) override { return true; }
    std::string data_dir() const override { return folder_.path(); }

  private:
    Status apply_control(const shard::Control& control, bool& is_answered) {
        auto buffer = std::make_shared<log::EntryBuffer>();
        buffer->owned = {control.section.substr(log::leading_mark_bytes(control.section))};
        buffer->bytes = buffer->owned[0].size();
        buffer->append_time_ms = append_clock_ms();
        buffer->parts.emplace_back();
        log::Committed entry;
        entry.index = LogIndex(applier_->applied().value + 1);
        entry.term = Term(1);
        entry.buffer = std::move(buffer);
        entry.done.emplace_back([&](LogIndex index, Status status) {
            is_answered = true;
            if (control.applied) control.applied(index, std::move(status));
        });
        TRY(applier_->apply(std::move(entry)));
        TRY(applier_->settle(true));
        return is_answered ? Status() : Error{Errc::io, "the trial's entry got no answer"};
    }

    shard::Handle& running_;
    const os::TempFolder folder_;
    std::unique_ptr<stream::StateStore> state_;
    LocalCatalog catalog_{false};
    std::unique_ptr<apply::Applier> applier_;
    std::deque<shard::Control> proposed_;
    bool is_applying_ = false;
    Status health_;
    Pasts pasts_;
};

}  // namespace

Result<std::unique_ptr<Trial>> Trial::open(Catalog& running, os::Disk& disk, Clock& clock) {
    const std::string parent = running.home().data_dir() + trials_folder;
    TRY(disk.make_dir(parent));
    auto trial = std::make_unique<TrialShard>(running.home(), TRY(os::TempFolder::make(parent, "trial")));
    TRY(trial->start(running, disk, clock));
    return std::unique_ptr<Trial>(std::move(trial));
}

void Trial::remove_leftovers(os::Disk& disk, const std::string& shard_dir) {
    (void)disk.remove_tree(shard_dir + trials_folder);
}

}  // namespace weir::catalog
