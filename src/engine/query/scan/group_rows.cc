#include "query/scan/group_rows.h"

#include "base/limits.h"
#include "query/scan/groups.h"
#include "query/scan/partial_groups.h"
#include "store/spill.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>

namespace weir::query {
namespace {

using GroupsPtr = std::shared_ptr<Groups>;
using GroupOutputKind = sql::PushedScan::Output::Kind;

constexpr std::uint32_t hash_range_min = UINT32_MAX / 1'024;  // so the stream is read at most that many times
constexpr std::size_t unmerged_bytes_max = 8 * limits::mib;
constexpr std::size_t unmerged_blocks_max = 256;
constexpr int partition_shift = 32 - group_partition_bits;  // in a HashRange

HashRange range_of_partition(std::size_t partition) {
    const auto first = static_cast<std::uint32_t>(partition << partition_shift);
    return {first, first + ((1U << partition_shift) - 1)};
}

// The sections of one partition, block after block: u32 of what follows | for each section: u32 | its bytes.
class SpilledPartition {
  public:
    explicit SpilledPartition(store::SpillSpace& space) : file_(space) {}
    std::uint64_t size() const { return file_.size(); }

    Status append(const std::vector<std::string_view>& sections, std::string& scratch) {
        if (sections.empty()) return {};
        std::size_t bytes = 0;
        for (const std::string_view section : sections)
            bytes += sizeof(std::uint32_t) + section.size();
        scratch.clear();
        append_record(scratch, static_cast<std::uint32_t>(bytes));
        for (const std::string_view section : sections) {
            append_record(scratch, static_cast<std::uint32_t>(section.size()));
            scratch += section;
        }
        return file_.write(file_.size(), scratch);
    }

    // Advances `offset` to the next block. The sections point into `scratch`. Any thread may read while none writes.
    Result<std::vector<std::string_view>> read(std::uint64_t& offset, std::string& scratch) const {
        std::uint32_t bytes = 0;
        TRY(file_.read(offset, {reinterpret_cast<char*>(&bytes), sizeof bytes}));
        scratch.resize(bytes);
        TRY(file_.read(offset + sizeof bytes, scratch));
        offset += sizeof bytes + bytes;
        std::vector<std::string_view> sections;
        for (std::string_view rest = scratch; !rest.empty();) {
            const auto size = take_record<std::uint32_t>(rest);
            sections.push_back(take_bytes(rest, size));
        }
        return sections;
    }

  private:
    store::SpillFile file_;
};

class GroupRows final : public store::Scan {
  public:
    GroupRows(std::shared_ptr<const TermEvaluator> evaluator, std::vector<Filter> filters, std::vector<double> shares,
              std::size_t top_rows, GroupsPtr* kept)
        : evaluator_(std::move(evaluator)),
          scan_(evaluator_->scan()),
          context_(evaluator_->context()),
          filters_(std::move(filters)),
          shares_(std::move(shares)),
          top_rows_(top_rows),
          kept_(kept),
          spill_(context_.spill) {}

    Result<bool> next() override {
        ++number_;
        if (!ready_.empty() && ++at_ < ready_.back()->rows()) return true;
        at_ = 0;
        if (!ready_.empty()) ready_.pop_back();
        while (ready_.empty() && !ranges_.empty()) {
            TRY(scan_.mode == sql::PushedScan::Mode::parts ? read_parts()
                : spilled_.empty()                         ? read_stream()
                                                           : read_spilled());
            std::erase_if(ready_, [](const GroupsPtr& groups) { return !groups || groups->rows() == 0; });
        }
        return !ready_.empty();
    }
    store::Value column(int index) override { return ready_.back()->value(at_, static_cast<std::size_t>(index)); }
    std::int64_t row_id() override { return number_; }

  private:
    bool has_output(GroupOutputKind kind) const {
        return std::ranges::count(scan_.outputs, kind, &sql::PushedScan::Output::kind) > 0;
    }
    GroupsPtr make_groups(HashRange range) const { return std::make_shared<Groups>(scan_, shares_, range); }
    std::size_t threads() const { return context_.threads == nullptr ? 1 : context_.threads->count() + 1; }

    void begin_pass(std::size_t partitions) {
        const auto group = [this, partitions](Block& block, BlockQueue& queue) {
            return group_block(*evaluator_, partitions, block, queue);
        };
        blocks_.emplace(evaluator_, filters_, terms_to_group(scan_), FilteredBlocks::Options{.group = group});
    }

    Status finish(Groups& groups) const {
        TRY(groups.finish(context_.group_bytes_max, [this] { return context_.reader->may_go_on(); }));
        if (top_rows_ > 0 && scan_.top) groups.keep_first(*scan_.top, top_rows_);
        return {};
    }

    // One partition, because SQLite must get the parts in the order of their first rows.
    Status read_parts() {
        if (kept_ != nullptr && *kept_) {
            ready_ = {*kept_};
            ranges_.clear();
            return {};
        }
        if (!blocks_) begin_pass(1);
        ready_ = {make_groups({})};
        while (TRY(blocks_->next())) {
            ready_[0]->add(sections_of(blocks_->block().groups, 0));
            if (ready_[0]->memory_bytes() <= context_.group_bytes_max) continue;
            kept_ = nullptr;
            return finish(*ready_[0]);
        }
        blocks_.reset();
        ranges_.clear();
        TRY(finish(*ready_[0]));
        if (kept_ != nullptr) *kept_ = ready_[0];
        return {};
    }

    // Whether the groups fit, if need be after their distinct values have gone to `space`, which may be null.
    Result<bool> make_fit(std::span<const GroupsPtr> all, std::size_t bytes_max, store::SpillSpace* space) const {
        const auto sum_of = [all](std::size_t (Groups::*bytes)() const) {
            std::size_t sum = 0;
            for (const GroupsPtr& groups : all)
                sum += groups ? std::invoke(bytes, *groups) : 0;
            return sum;
        };
        const auto spill = [all, space](bool only_due) -> Result<bool> {
            for (const GroupsPtr& groups : all) {
                Status spilled = groups ? groups->spill_distinct(*space, only_due) : Status();
                if (!spilled && spilled.error().code == Errc::too_large) return false;
                TRY(std::move(spilled));
            }
            return true;
        };
        if (sum_of(&Groups::memory_bytes) <= bytes_max) return space == nullptr ? Result<bool>(true) : spill(true);
        for (const GroupsPtr& groups : all)
            if (groups) groups->compact();
        const std::size_t roomy = bytes_max / 4 * 3;  // so that this is not repeated after each block
        const std::size_t bytes = sum_of(&Groups::memory_bytes);
        if (bytes <= roomy) return true;
        if (space == nullptr || bytes - sum_of(&Groups::distinct_bytes) > roomy) return false;
        return spill(false);
    }

    Status merge(const std::vector<PartialGroups>& blocks, HashRange range, std::vector<GroupsPtr>& all) const {
        const std::size_t first = all.size() == 1 ? 0 : range.first >> partition_shift;
        const std::size_t last = all.size() == 1 ? 0 : range.last >> partition_shift;
        return context_.in_parallel(last - first + 1, [&](std::size_t i) {
            GroupsPtr& groups = all[first + i];
            for (const PartialGroups& block : blocks) {
                const std::vector<std::string_view> sections = sections_of(block, first + i);
                if (sections.empty()) continue;
                if (!groups) groups = make_groups(range);
                groups->add(sections);
            }
            return Status();
        });
    }

    // False: the groups do not fit.
    Result<bool> group_stream(HashRange range, std::vector<GroupsPtr>& all) {
        begin_pass(all.size());
        std::vector<PartialGroups> unmerged;
        std::size_t bytes = 0;
        for (bool has_more = true; has_more;) {
            has_more = TRY(blocks_->next());
            if (has_more) bytes += unmerged.emplace_back(blocks_->take_groups()).bytes.capacity();
            const bool is_due = bytes >= std::min(context_.group_bytes_max / 8, unmerged_bytes_max) ||
                                unmerged.size() == unmerged_blocks_max || all.size() == 1;
            if (has_more && !is_due) continue;
            TRY(merge(unmerged, range, all));
            unmerged.clear();
            bytes = 0;
            if (!TRY(make_fit(all, context_.group_bytes_max, spill_))) return false;
        }
        return true;
    }

    // False: the spill file has no room for the last of the distinct values.
    Result<bool> finish_all(std::span<const GroupsPtr> all) const {
        const auto finish_one = [&](std::size_t i) { return all[i] ? finish(*all[i]) : Status(); };
        if (std::ranges::none_of(all, [](const GroupsPtr& groups) { return groups && groups->has_spilled(); })) {
            TRY(context_.in_parallel(all.size(), finish_one));
            return true;
        }
        for (std::size_t i = 0; i < all.size(); ++i) {
            Status finished = finish_one(i);
            if (!finished && finished.error().code == Errc::too_large) return false;
            TRY(std::move(finished));
        }
        return true;
    }

    Status read_stream() {
        const HashRange range = ranges_.back();
        ranges_.pop_back();
        const bool has_keys = has_output(GroupOutputKind::key);
        std::vector<GroupsPtr> all(has_keys && !scan_.keeps_first_order ? group_partitions : 1);
        if (!has_keys) all[0] = make_groups(range);
        const bool fits = TRY(group_stream(range, all));
        blocks_.reset();
        if (fits && TRY(finish_all(all))) {
            if (earlier_) all[0]->continue_from(*earlier_);
            if (has_keys || ranges_.empty())
                ready_ = std::move(all);
            else
                earlier_ = all[0];
            return {};
        }
        std::size_t groups = 0;
        for (GroupsPtr& each : all)
            groups += each ? std::exchange(each, nullptr)->size() : 0;
        if (groups > 1 && spill_ != nullptr && TRY(spill_stream())) return {};
        spill_ = nullptr;
        return divide(range, groups);
    }

    // False: the spill file has no room.
    Result<bool> spill_stream() {
        std::vector<std::unique_ptr<SpilledPartition>> files(group_partitions);
        for (auto& file : files)
            file = std::make_unique<SpilledPartition>(*spill_);
        begin_pass(group_partitions);
        std::string scratch;
        Status written;
        while (written && TRY(blocks_->next()))
            for (std::size_t partition = 0; written && partition < group_partitions; ++partition)
                written = files[partition]->append(sections_of(blocks_->block().groups, partition), scratch);
        blocks_.reset();
        if (!written && written.error().code == Errc::too_large) return false;
        TRY(std::move(written));
        spilled_ = std::move(files);
        for (std::size_t partition = 0; partition < group_partitions; ++partition)
            ranges_.push_back(range_of_partition(partition));
        return true;
    }

    // False: the groups do not fit. `space` is null except on the main thread.
    Result<bool> group_spilled(HashRange range, const GroupsPtr& groups, std::size_t bytes_max,
                               store::SpillSpace* space) const {
        const SpilledPartition& file = *spilled_[range.first >> partition_shift];
        std::string scratch;
        for (std::uint64_t offset = 0; offset < file.size();) {
            TRY(context_.reader->may_go_on());
            groups->add(TRY(file.read(offset, scratch)));
            if (!TRY(make_fit({&groups, 1}, bytes_max, space))) return false;
        }
        return finish_all({&groups, 1});
    }

    // Each range gets an equal share of the memory. After one did not fit, half as many are merged at a time.
    Status read_spilled() {
        side_by_side_ = std::min({side_by_side_, threads(), ranges_.size()});
        const std::size_t count = side_by_side_;
        const std::vector<HashRange> ranges(ranges_.end() - static_cast<std::ptrdiff_t>(count), ranges_.end());
        ranges_.resize(ranges_.size() - count);
        ready_.resize(count);
        std::vector<std::size_t> sizes(count);
        TRY(context_.in_parallel(count, [&](std::size_t i) -> Status {
            GroupsPtr groups = make_groups(ranges[i]);
            const bool fits =
                TRY(group_spilled(ranges[i], groups, context_.group_bytes_max / count, count == 1 ? spill_ : nullptr));
            sizes[i] = groups->size();
            if (fits) ready_[i] = std::move(groups);
            return {};
        }));
        for (std::size_t i = 0; i < count; ++i) {
            if (ready_[i]) continue;
            if (count == 1) return divide(ranges[i], sizes[i]);
            side_by_side_ = count / 2;
            ranges_.push_back(ranges[i]);
        }
        // The ranges are in order. SQLite may need the space of the finished ones to sort the groups.
        spilled_.resize(ranges_.empty() ? 0 : (ranges_.back().first >> partition_shift) + 1);
        return {};
    }

    // Finished groups need all their rows, so each quarter of them gets a pass of its own.
    Status divide(HashRange range, std::size_t groups) {
        const bool helps = has_output(GroupOutputKind::key) ? groups > 1 : has_output(GroupOutputKind::count_distinct);
        if (!helps || range.last - range.first <= hash_range_min)
            return Error{Errc::unsupported, "one group needs more memory than a query has"};
        const std::uint32_t quarter = (range.last - range.first) / 4 + 1;
        for (std::uint32_t i = 0; i < 4; ++i)
            ranges_.push_back({range.first + i * quarter, range.first + i * quarter + (quarter - 1)});
        return {};
    }

    const std::shared_ptr<const TermEvaluator> evaluator_;
    const sql::PushedScan& scan_;
    const PushedContext& context_;
    const std::vector<Filter> filters_;
    const std::vector<double> shares_;
    const std::size_t top_rows_;
    GroupsPtr* kept_;
    store::SpillSpace* spill_;                       // null if there is none, or once it was too small
    std::vector<HashRange> ranges_ = {HashRange{}};  // still to be read
    std::vector<std::unique_ptr<SpilledPartition>> spilled_;
    std::size_t side_by_side_ = SIZE_MAX;
    std::vector<GroupsPtr> ready_;  // the last is being read
    GroupsPtr earlier_;             // without GROUP BY: of the passes before
    std::size_t at_ = 0;
    std::int64_t number_ = 0;
    std::optional<FilteredBlocks> blocks_;  // last, because its threads use the other members
};

}  // namespace

std::unique_ptr<store::Scan> open_group_rows(std::shared_ptr<const TermEvaluator> evaluator,
                                             std::vector<Filter> filters, std::vector<double> shares,
                                             std::size_t top_rows, std::shared_ptr<Groups>* kept) {
    return std::make_unique<GroupRows>(std::move(evaluator), std::move(filters), std::move(shares), top_rows, kept);
}

}  // namespace weir::query
