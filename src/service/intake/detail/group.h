// Requests of one small event each that arrive in one turn of the loop. They are decoded and admitted as one body,
// which saves most of what a request costs. Each is stored and answered as it would have been alone.
//
// The shard knows nothing of groups: a request's events get their offsets in order, and the outcome lists the
// duplicates, so it can be split afterwards. Owner: the loop of one door.
#pragma once

#include "intake/intake.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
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
    static bool may_join(const Plan& plan, std::string_view body);

    std::vector<Submitted>& members() { return members_; }
    bool is_for(const Plan& plan) const { return members_.empty() || members_[0].plan.stream == plan.stream; }
    bool add(Submitted&& member);  // true: the group is full
    void cancel(Ticket ticket);    // only its receipt

    std::string lines() const;  // NDJSON, with the decoder's padding
    // Once lines() are decoded. False: one of them is no good event, so each must go alone. True: the bodies are freed.
    bool take_decoded(const record::DecodedEvents& events);
    // Adds the members' receipts. Warnings are given once, to the first.
    void split(Receipt&& whole, std::vector<Receipt>& out);

  private:
    struct Row {
        std::int32_t partition = 0;  // -1: the shard chooses
        std::int64_t event_time_ms = 0;
    };
    std::vector<Submitted> members_;
    std::vector<Row> rows_;
    std::size_t bytes_ = 0;
};

}  // namespace weir::intake
