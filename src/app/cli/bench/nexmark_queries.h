// Those queries of Nexmark that this dialect can run, each beside what it must answer.
//
// What differs from the original stands in `rewritten`, and every figure is shown with it. The oracle is written once
// more in C++, over the generator's events.
#pragma once

#include "base/result.h"
#include "cli/bench/nexmark.h"
#include "cli/client/rows.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::cli {

// A row of an answer as text: its cells with a blank behind each. Numbers with a fraction are printed alike, whatever
// digits the server chose.
using NexmarkRows = std::vector<std::string>;

struct NexmarkQuery {
    const char* name;                                // "q12"
    const char* asks;                                // for people
    const char* rewritten;                           // "" as it is in the original
    std::string sql;                                 // the SELECT of its flow, or a query over the stream
    NexmarkRows (*oracle)(const NexmarkLoad& made);  // in any order
    // A flow over bids alone is a view, and a join is a derived stream.
    enum class Reads : std::uint8_t { bids, bids_and_table, bids_and_auctions, persons_and_auctions };
    Reads reads = Reads::bids;
    const char* answer = "SELECT * FROM result";  // reads the flow, which has this name
    // Set: the flow is a view of rows that change, and these statements create what it reads.
    std::optional<std::vector<const char*>> parts = {};
};

const std::vector<NexmarkQuery>& nexmark_views();
const std::vector<NexmarkQuery>& nexmark_scans();  // stateless ones

NexmarkRows nexmark_rows(const RowSet& answer);  // sorted

}  // namespace weir::cli
