// Which history a log has, in a form that two nodes can compare.
//
// Raft takes two entries with the same index and term for the same entry. That is wrong once a data directory was put
// back to an older copy, because a term can then have had two leaders. But one leader writes one sequence of entries.
// So a log is known by where each of its terms begins, and by the append time of the first command in each.
//
//   count u32, {first index u64 | hash u64} | has command u8 | term u64 | end u64
#pragma once

#include "base/ids.h"
#include "base/wire.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace weir::log {

struct History {
    struct Epoch {
        LogIndex first;
        std::uint64_t hash = 0;  // also of all epochs before
        bool operator==(const Epoch&) const = default;
    };
    std::vector<Epoch> epochs = {};  // the last few, oldest first
    bool has_command = false;        // the last epoch begins with one
    Term term = {};                  // of the last epoch
    LogIndex end = {};

    // The next committed entry. `append_ms`: of a command. True: it begins an epoch.
    bool add(LogIndex index, Term of_entry, std::optional<std::int64_t> append_ms);
    // Whether they have different entries where both have one. False where they do not reach back far enough to tell.
    bool differs_from(const History& other) const;

    void encode(WireWriter& out) const;
    static History decode(WireReader& in);  // empty at the end of `in`
    bool operator==(const History&) const = default;
};

}  // namespace weir::log
