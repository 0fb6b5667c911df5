#include "catalog/pasts.h"

#include "log/journal.h"
#include "store/reader.h"

#include <cstdint>
#include <functional>
#include <vector>

namespace weir::catalog {

Result<Pasts> read_pasts(const shard::Handle& shard, Clock& clock) {
    using Row = std::vector<store::Value>;
    Pasts pasts;
    const auto tables =
        TRY(store::Reader::open(shard.data_dir() + "/view.db", [&clock] { return clock.monotonic_us(); }));
    // The first column of each query is an id.
    const auto read = [&](const char* query, const std::function<void(apply::Past&, const Row&)>& on_row) {
        return tables->query_internal(query, [&](const Row& row) {
            on_row(pasts[ObjectId::from_packed(static_cast<std::uint64_t>(row[0].integer))], row);
        });
    };
    TRY(tables->begin_snapshot());
    TRY(read(
        "SELECT stream, start_offset, coalesce(compacted_below, 0), coalesce(gaps_below, 0), end_offset FROM _ends "
        "LEFT JOIN _rewrites USING (stream, partition) WHERE partition >= 0 ORDER BY stream, partition",
        [](apply::Past& past, const Row& row) {
            past.start_offsets.push_back(row[1].integer);
            past.end_offsets.push_back(row[4].integer);
            past.has_expired = past.has_expired || row[1].integer > 0;
            past.is_compacted = past.is_compacted || row[2].integer > 0;
            past.has_deletions = past.has_deletions || row[3].integer > row[2].integer;
        }));
    TRY(read("SELECT stream, has_expired, has_deletions FROM _lost_offsets", [](apply::Past& past, const Row& row) {
        past.has_expired = row[1].integer != 0;
        past.has_deletions = row[2].integer != 0;
    }));
    TRY(read("SELECT stream, append_time, state FROM _last_events JOIN _journals USING (stream)",
             [](apply::Past& past, const Row& row) {
                 past.last_arrival_ms = row[1].integer;
                 const auto journal = log::JournalState::decode(row[2].text);
                 if (journal && !journal.value().files.empty() && !past.has_expired)
                     past.first_arrival_ms = journal.value().files[0].first_append_ms;
             }));
    TRY(read("SELECT view FROM _erased_rows", [](apply::Past& past, const Row&) { past.has_deletions = true; }));
    TRY(read("SELECT view FROM _row_views WHERE has_expired",
             [](apply::Past& past, const Row&) { past.has_expired = true; }));
    tables->end_snapshot();
    return pasts;
}

}  // namespace weir::catalog
