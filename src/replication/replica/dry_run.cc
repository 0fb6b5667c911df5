#include "replica/dry_run.h"

#include "base/check.h"
#include "base/limits.h"

#include <algorithm>
#include <numeric>
#include <span>
#include <utility>

namespace weir::replica {

std::unique_ptr<DryRun> make_dry_run(const record::DecodedEvents& events, bool has_dedup) {
    auto dry_run = std::make_unique<DryRun>();
    std::vector<std::uint32_t>& first = dry_run->first_row;
    first.resize(events.raw.size());
    std::iota(first.begin(), first.end(), 0u);
    if (!has_dedup) return dry_run;
    std::vector<std::uint32_t> by_id = first;
    const auto& ids = events.fingerprint;
    std::ranges::sort(by_id, {}, [&](std::uint32_t row) { return std::pair(ids[row], row); });
    for (std::size_t i = 1; i < by_id.size(); ++i)
        if (ids[by_id[i]].has_key() && ids[by_id[i]] == ids[by_id[i - 1]]) first[by_id[i]] = first[by_id[i - 1]];
    return dry_run;
}

DryRunJudge::DryRunJudge(const record::DecodedEvents& events, const DryRun& dry_run, IngestOutcome& outcome)
    : events_(events), dry_run_(dry_run), outcome_(outcome) {
    CHECK(dry_run.first_row.size() == events.raw.size());
    outcome.dry_run = true;
}

void DryRunJudge::tell_rejected_before(std::uint32_t index) {
    for (; rejected_told_ < events_.rejected.size() && outcome_.verdicts.size() < limits::answer_list_max;
         ++rejected_told_) {
        const record::Rejection& rejection = events_.rejected[rejected_told_];
        if (rejection.index >= index) return;
        outcome_.verdicts.push_back({Verdict::Kind::rejected, rejection.index, rejection.reason, rejection.message});
    }
}

void DryRunJudge::judge(std::size_t begin, std::size_t rows, const std::vector<First>& first) {
    for (std::size_t row = begin; row < begin + rows; ++row) {
        Verdict verdict{.index = events_.index[row]};
        const std::uint32_t first_row = dry_run_.first_row[row];
        if (!first.empty() && first[row - begin].is_known) {
            verdict.kind = Verdict::Kind::duplicate;
            verdict.of_log = true;
            verdict.of = {verdict.index, first[row - begin].partition, first[row - begin].offset};
            if (outcome_.duplicate_of.size() < limits::answer_list_max)
                outcome_.duplicate_of.push_back(verdict.of);
            else
                outcome_.duplicate_of_truncated = true;
        } else if (first_row != row) {
            verdict.kind = Verdict::Kind::duplicate;
            verdict.of_index = events_.index[first_row];
        }
        ++(verdict.kind == Verdict::Kind::duplicate ? outcome_.duplicates : outcome_.accepted);
        if (outcome_.verdicts.size() >= limits::answer_list_max) continue;
        tell_rejected_before(verdict.index);
        if (outcome_.verdicts.size() < limits::answer_list_max) outcome_.verdicts.push_back(std::move(verdict));
    }
}

void DryRunJudge::finish() {
    tell_rejected_before(UINT32_MAX);
    list_rejected(events_, outcome_);
}

void list_rejected(const record::DecodedEvents& events, IngestOutcome& outcome) {
    outcome.rejected = static_cast<std::uint32_t>(events.rejected.size());
    outcome.errors_truncated = events.rejected.size() > limits::answer_list_max;
    const std::size_t listed = std::min(events.rejected.size(), limits::answer_list_max);
    for (const auto& rejection : std::span(events.rejected).first(listed))
        outcome.errors.push_back({rejection.index, rejection.reason, rejection.message});
}

}  // namespace weir::replica
