// Requests of one small event each that arrive in one turn of the loop. They are decoded and admitted as one body,
// which saves most of what a request costs. Each is stored and answered as it would have been alone.
//
// The shard knows nothing of groups: a request's events get their offsets in order, and the outcome lists the
// duplicates, so it can be split afterwards. Owner: the loop of one door.
#pragma once

#include "intake/intake.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::intake {

struct Submitted {
    Ticket ticket;
    std::uint64_t owner = 0;
    Plan plan;
    std::string body;
    Lease memory;
    bool is_cancelled = false;
};

class Group {
  public:
    // Such a body means the same as JSON and as a line of NDJSON.
    static bool may_join(const Plan& plan, std::string_view body) {
        if (plan.shape != record::BodyShape::json && plan.shape != record::BodyShape::ndjson) return false;
        if (plan.table || plan.coding != Coding::identity || !plan.key.empty() || plan.dry_run || plan.make_event ||
            plan.partition || plan.translate || plan.may_pass || !plan.request_fields.empty())
            return false;
        const std::string_view line = without_line_end(body);
        return line.size() <= member_bytes_max && line.starts_with('{') && line.ends_with('}') &&
               line.find('\n') == std::string_view::npos;
    }

    std::vector<Submitted>& members() { return members_; }
    bool is_for(const Plan& plan) const { return members_.empty() || members_[0].plan.stream == plan.stream; }
    // True: the group is full.
    bool add(Submitted&& member) {
        if (members_.size() == 1) members_.reserve(32);
        bytes_ += member.body.size() + 1;
        members_.push_back(std::move(member));
        return bytes_ >= group_bytes_max || members_.size() == members_max;
    }

    // Cancels only its receipt.
    void cancel(Ticket ticket) {
        const auto member = std::ranges::find(members_, ticket, &Submitted::ticket);
        if (member != members_.end()) member->is_cancelled = true;
    }

    // NDJSON, with the decoder's padding.
    std::string lines() const {
        std::string all;
        all.reserve(bytes_ + record::JsonDecoder::padding_bytes);
        for (const Submitted& member : members_)
            all.append(without_line_end(member.body)).push_back('\n');
        return all;
    }

    // Once lines() are decoded. False: one of them is no good event, so each must go alone. True: the bodies are freed.
    bool take_decoded(const record::DecodedEvents& events) {
        if (events.raw.size() != members_.size()) return false;
        rows_.reserve(members_.size());
        for (std::size_t row = 0; row < members_.size(); ++row) {
            rows_.push_back({events.partition[row], events.columns.event_time_ms[row]});
            std::string().swap(members_[row].body);
            members_[row].memory.resize(0);
        }
        return true;
    }

    // Adds the members' receipts. Warnings are given once, to the first.
    void split(Receipt&& whole, std::vector<Receipt>& out) {
        std::vector<const replica::DuplicateOf*> duplicates(members_.size());
        for (const replica::DuplicateOf& duplicate : whole.outcome.duplicate_of)
            if (duplicate.index < duplicates.size()) duplicates[duplicate.index] = &duplicate;
        // What the events with a key leave of a partition's count went there without one.
        std::vector<replica::PartitionRange>& ranges = whole.outcome.partitions;
        const auto range_of = [&ranges](std::int32_t partition) {
            return std::ranges::find_if(ranges, [partition](const replica::PartitionRange& range) {
                return partition < 0 ? range.count > 0 : range.partition == partition;
            });
        };
        for (std::size_t row = 0; row < rows_.size(); ++row) {
            if (duplicates[row] != nullptr || rows_[row].partition < 0) continue;
            if (const auto range = range_of(rows_[row].partition); range != ranges.end()) --range->count;
        }
        for (std::size_t row = 0; row < rows_.size(); ++row) {
            Receipt& one = out.emplace_back();
            one.owner = members_[row].owner;
            one.plan = std::move(members_[row].plan);
            one.plan.stream = whole.plan.stream;
            one.shard = whole.shard;
            one.decoded_us = whole.decoded_us;
            replica::IngestOutcome& outcome = one.outcome;
            outcome.status = whole.outcome.status;
            outcome.shard = whole.outcome.shard;
            outcome.applied_index = whole.outcome.applied_index;
            if (outcome.status && duplicates[row] != nullptr) {
                outcome.duplicates = 1;
                outcome.duplicate_of.push_back({0, duplicates[row]->partition, duplicates[row]->offset});
            } else if (outcome.status) {
                outcome.accepted = 1;
                outcome.unreadable_times = rows_[row].event_time_ms == record::event_time_unreadable ? 1 : 0;
                outcome.future_times = rows_[row].event_time_ms == record::event_time_ahead ? 1 : 0;
                if (const auto range = range_of(rows_[row].partition); range != ranges.end())
                    outcome.partitions.push_back({range->partition, range->base_offset++, 1});
            }
            if (members_[row].is_cancelled)
                out.pop_back();
            else
                one.warnings = std::exchange(whole.warnings, {});
        }
    }

  private:
    static constexpr std::size_t member_bytes_max = 2 * limits::kib, group_bytes_max = 8 * limits::kib;
    static constexpr std::size_t members_max = limits::answer_list_max;  // so that the outcome lists every duplicate

    static std::string_view without_line_end(std::string_view body) {
        if (body.ends_with('\n')) body.remove_suffix(body.ends_with("\r\n") ? 2 : 1);
        return body;
    }

    struct Row {
        std::int32_t partition = 0;  // -1: the shard chooses
        std::int64_t event_time_ms = 0;
    };
    std::vector<Submitted> members_;
    std::vector<Row> rows_;
    std::size_t bytes_ = 0;
};

}  // namespace weir::intake
