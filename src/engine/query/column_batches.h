// Reads stored events from column files, in the form in which a flow gets them from the log. Owner: the apply thread.
//
// Each node has other files, so a reader must not be able to tell where its events came from. Therefore whatever a file
// lacks is a skipped column (record/columns.h), which the caller decodes from the log if it is read after all. That
// includes all JSON columns, of which only members are here.
#pragma once

#include "base/ids.h"
#include "log/partition.h"
#include "os/disk.h"
#include "record/columns.h"
#include "record/stream.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {

class ColumnBatches {
  public:
    // Events without a gap between them, of at most 4 MiB.
    struct Part {
        std::int64_t from = 0, to = 0;  // `from` is above the wanted offset after a gap. Equal: there was only a gap
        std::size_t event_bytes = 0;    // an estimate
        record::ColumnBatch columns;    // the caller sets its `whole`
    };

    // `held_bytes` counts the columns that all such readers have in memory. No file is opened while they have 32 MiB.
    ColumnBatches(os::Disk& disk, std::string shard_dir, std::shared_ptr<std::size_t> held_bytes);
    ~ColumnBatches();

    // Returns the next events from `from` on and before `to`, which are valid until the next call. Null: no file has
    // them, or it is damaged. Offsets are best asked for in order.
    Part* read(const record::Stream& stream, PartitionNo partition, const log::PartitionState& state,
               const std::vector<bool>& wanted, std::int64_t from, std::int64_t to);
    // The last part also needed a batch of the log with this many events. If that is common, its file is left.
    void note_log_read(std::size_t events);

  private:
    struct Input;
    struct File;
    struct Partition {
        std::unique_ptr<File> file;
        std::int64_t lacks_from = 0, lacks_to = 0;  // offsets that no file serves
    };
    File* file_at(const record::Stream& stream, PartitionNo partition, const log::PartitionState& state,
                  std::int64_t offset);
    void add_column(const record::Column& column, std::size_t c);
    const record::MemberValues* member(const record::Column& column, const std::vector<std::string>& path);

    os::Disk& disk_;
    std::string shard_dir_;
    std::shared_ptr<std::size_t> held_bytes_;
    std::map<std::pair<ObjectId, PartitionNo>, Partition> partitions_;
    Part part_;
    File* last_ = nullptr;  // which has that part
};

}  // namespace weir::query
