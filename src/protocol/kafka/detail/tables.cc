#include "kafka/detail/tables.h"

#include "obs/log.h"

namespace weir::kafka {
namespace {

constexpr std::int64_t snapshot_us_max = 10'000'000;
constexpr std::int64_t report_every_us = 10'000'000;

}  // namespace

Result<store::Reader*> Tables::snapshot() {
    if (!reader_) reader_ = TRY(store::Reader::open(shard_dir_ + "/view.db", [this] { return clock_.monotonic_us(); }));
    if (!has_snapshot_) {
        TRY(reader_->begin_snapshot());
        has_snapshot_ = true;
        deadline_us_ = clock_.monotonic_us() + snapshot_us_max;
    }
    if (clock_.monotonic_us() > deadline_us_) return Error{Errc::deadline, "a request reads for more than 10 s"};
    return reader_.get();
}

Status Tables::select(const std::string& sql, const std::function<void(const std::vector<store::Value>&)>& on_row,
                      const std::vector<store::Value>& parameters) {
    return TRY(snapshot())->query_internal(sql, on_row, parameters);
}

Result<std::vector<log::StagedTransaction>> Tables::staged(std::string_view where, std::int64_t value) {
    return query::read_staged(*TRY(snapshot()), where, value);
}

Result<const query::StoredPartition*> Tables::partition(ObjectId stream, PartitionNo number) {
    store::Reader* reader = TRY(snapshot());
    if (stream != stream_) {
        partitions_ = TRY(query::read_partitions(*reader, shard_dir_, stream));
        stream_ = stream;
    }
    if (number < 0 || number >= std::ssize(partitions_)) return Error{Errc::not_found, "there is no such partition"};
    return &partitions_[static_cast<std::size_t>(number)];
}

void Tables::end_snapshot() {
    if (std::exchange(has_snapshot_, false)) reader_->end_snapshot();
    stream_ = {};
}

Code Tables::report(const Error& error) {
    if (code_of(error.code) == Code::kafka_storage_error && clock_.monotonic_us() >= next_report_us_) {
        next_report_us_ = clock_.monotonic_us() + report_every_us;
        obs::log(obs::Level::error, "kafka_read_failed", {{"error", error.detail}, {"try", "weir doctor"}});
    }
    return code_of(error.code);
}

}  // namespace weir::kafka
