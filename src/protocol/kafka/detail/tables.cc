#include "kafka/detail/tables.h"

#include "obs/log.h"

namespace weir::kafka {

Result<store::Reader*> Tables::snapshot() {
    if (!reader_) reader_ = TRY(store::Reader::open(shard_dir_ + "/view.db", [this] { return clock_.monotonic_us(); }));
    if (!has_snapshot_) TRY(reader_->begin_snapshot());
    has_snapshot_ = true;
    return reader_.get();
}

Result<const query::StoredPartition*> Tables::partition(ObjectId stream, PartitionNo number) {
    if (stream != stream_) {
        store::Reader* reader = TRY(snapshot());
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
    if (error.code != Errc::not_found && clock_.monotonic_us() >= next_report_us_) {
        next_report_us_ = clock_.monotonic_us() + 10'000'000;
        obs::log(obs::Level::error, "kafka_read_failed", {{"error", error.detail}, {"try", "weir doctor"}});
    }
    return code_of(error.code);
}

}  // namespace weir::kafka
