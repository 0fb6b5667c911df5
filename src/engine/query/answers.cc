#include "query/answers.h"

#include "apply/tables.h"
#include "base/limits.h"
#include "log/entry.h"
#include "log/partition.h"
#include "record/batch.h"
#include "store/reader.h"

#include <utility>
#include <vector>

namespace weir::query {
namespace {

Result<log::ReadBound> bound_of_answers(const std::string& shard_dir, ObjectId stream) {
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
    return bound;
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
    return Error{Errc::not_found, "the answer at offset " + std::to_string(offset) + " is not there any more"};
}

Result<std::vector<std::int64_t>> find_answers(os::Disk& disk, const std::string& shard_dir, ShardId shard,
                                               const std::function<bool(std::string_view answer)>& is_wanted) {
    const ObjectId stream = log::answers_stream(shard);
    const log::ReadBound bound = TRY(bound_of_answers(shard_dir, stream));
    std::vector<std::int64_t> offsets;
    if (bound.start_offset == bound.end_offset) return offsets;
    const auto batches =
        TRY(log::PartitionReader::open(disk, apply::partition_dir(shard_dir, stream, 0), bound, {}, true));
    while (const auto bytes = TRY(batches->next())) {
        const auto batch = TRY(record::read_batch(*bytes));
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record record; TRY(records.next(record));)
            if (is_wanted(record.value)) offsets.push_back(record.offset);
    }
    return offsets;
}

}  // namespace weir::query
