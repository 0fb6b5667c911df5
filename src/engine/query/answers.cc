#include "query/answers.h"

#include "definitions/tables.h"
#include "log/entry.h"
#include "query/partition_reads.h"
#include "query/view_db.h"

#include <utility>
#include <vector>

namespace weir::query {
namespace {

Result<log::ReadBound> bound_of_answers(const std::string& shard_dir, ObjectId stream) {
    const auto reader = TRY(open_view_db(shard_dir));
    auto bounds = TRY(in_snapshot(*reader, [&] { return read_bounds(*reader, stream, "partition = 0"); }));
    return bounds[0];
}

}  // namespace

Result<std::string> read_answer(os::Disk& disk, const std::string& shard_dir, ShardId shard, std::int64_t offset) {
    const ObjectId stream = log::answers_stream(shard);
    const log::ReadBound bound = TRY(bound_of_answers(shard_dir, stream));
    if (auto answer = TRY(log::read_value(disk, apply::partition_dir(shard_dir, stream, 0), bound, offset)))
        return std::move(*answer);
    if (offset >= bound.start_offset && offset < bound.end_offset)
        return Error{Errc::conflict,
                     "the request with this Idempotency-Key was processed, and its response was deleted because it "
                     "quoted deleted data; do not send it again"};
    return make_error(Errc::not_found, "the answer at offset ", offset, " is not there any more");
}

Result<std::vector<std::int64_t>> find_answers(os::Disk& disk, const std::string& shard_dir, ShardId shard,
                                               const std::function<bool(std::string_view answer)>& is_wanted) {
    const ObjectId stream = log::answers_stream(shard);
    const log::ReadBound bound = TRY(bound_of_answers(shard_dir, stream));
    std::vector<std::int64_t> offsets;
    if (bound.start_offset == bound.end_offset) return offsets;
    auto log = TRY(PartitionRecords::open(disk, apply::partition_dir(shard_dir, stream, 0), bound, {}));
    for (std::int64_t at = 0; const record::Record* record = TRY(log.first_in(at, INT64_MAX)); at = record->offset + 1)
        if (is_wanted(record->value)) offsets.push_back(record->offset);
    return offsets;
}

}  // namespace weir::query
