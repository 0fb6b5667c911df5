#include "query/answers.h"

#include "apply/tables.h"
#include "log/entry.h"
#include "log/partition.h"
#include "store/reader.h"

#include <utility>
#include <vector>

namespace weir::query {

Result<std::string> read_answer(os::Disk& disk, const std::string& shard_dir, ShardId shard, std::int64_t offset) {
    const ObjectId stream = log::answers_stream(shard);
    log::ReadBound bound;
    auto reader = TRY(store::Reader::open(shard_dir + "/view.db", [] { return std::int64_t{0}; }));
    TRY(reader->begin_snapshot());
    TRY(reader->query_internal(
        "SELECT start_offset, end_offset, last_segment, last_bytes FROM main._ends WHERE partition = 0 AND stream = ?1",
        [&](const std::vector<store::Value>& row) {
            bound = {row[0].integer, row[1].integer, row[2].integer, static_cast<std::uint64_t>(row[3].integer)};
        },
        {store::Value::of(static_cast<std::int64_t>(stream.packed()))}));
    reader->end_snapshot();
    if (auto answer = TRY(log::read_value(disk, apply::partition_dir(shard_dir, stream, 0), bound, offset)))
        return std::move(*answer);
    return Error{Errc::not_found, "the answer at offset " + std::to_string(offset) + " is not there any more"};
}

}  // namespace weir::query
