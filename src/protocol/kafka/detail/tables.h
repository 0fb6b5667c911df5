// One thread's view of what is stored: a snapshot of view.db, which lasts for one task, and the files that it names.
#pragma once

#include "base/clock.h"
#include "base/ids.h"
#include "base/result.h"
#include "kafka/codes.h"
#include "os/disk.h"
#include "query/partition_reads.h"
#include "query/transactions.h"
#include "store/reader.h"

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {

class Tables {
  public:
    Tables(os::Disk& files, Clock& clock, std::string shard_dir)
        : disk(files), clock_(clock), shard_dir_(std::move(shard_dir)) {}

    os::Disk& disk;
    std::vector<char> blocks;  // log::ReadRange::buffer of this thread's fetches

    // Begins at the first call. Errors: corrupt, io; deadline, so that no request keeps a thread from the others.
    Result<store::Reader*> snapshot();
    // These two read in that snapshot: as store::Reader::query_internal(), and as query::read_staged().
    Status select(const std::string& sql, const std::function<void(const std::vector<store::Value>&)>& on_row,
                  const std::vector<store::Value>& parameters = {});
    Result<std::vector<log::StagedTransaction>> staged(std::string_view where, std::int64_t value);
    // Valid until the next call. Errors: also not_found.
    Result<const query::StoredPartition*> partition(ObjectId stream, PartitionNo number);
    void end_snapshot();
    // What a client is told of an error of a read. Damage goes to the log as well, at most every 10 s.
    Code report(const Error& error);

  private:
    Clock& clock_;
    const std::string shard_dir_;
    std::unique_ptr<store::Reader> reader_;
    bool has_snapshot_ = false;
    std::int64_t deadline_us_ = 0;
    ObjectId stream_;  // that was asked for last
    std::vector<query::StoredPartition> partitions_;
    std::int64_t next_report_us_ = 0;
};

}  // namespace weir::kafka
