// Reads the committed records of a Kafka topic, from given offsets. It joins no group and commits nothing.
//
// Calls block. Errors: io, unless a call says more. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "record/batch.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct TopicRecord {
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    bool is_end = false;  // no record: the partition ends at `offset` for now
    std::optional<std::string_view> key = {}, value = {};
    std::int64_t time_ms = -1;  // -1: it has none
    std::vector<record::Header> headers = {};
    std::string_view topic = {};  // valid as long as the reader
};

class TopicReader {
  public:
    static Result<std::unique_ptr<TopicReader>> open(const connection::Connection& connection,
                                                     const std::string& topic);
    ~TopicReader();

    Result<std::int32_t> count_partitions();
    // Fails if a partition's leader does not answer. Any broker answers count_partitions(), which must come first.
    Status check_leaders();
    struct Offsets {
        std::int64_t first = 0, end = 0;
    };
    Result<Offsets> offsets(std::int32_t partition);
    Result<std::int64_t> offset_at(std::int32_t partition, std::int64_t time_ms);  // the first at or after it

    Status start(std::int32_t partition, std::int64_t offset);
    // A reader that was opened with the topic "" reads any number of topics, through these two.
    Status start(const std::string& topic, std::int32_t partition, std::int64_t offset);
    void stop(const std::string& topic, std::int32_t partition);  // if it was started
    void stop_all();                                              // drops what was fetched; start() can follow
    bool has_lost_connection() const;                             // since count_partitions(), as of the last read()
    // Waits for a record, and takes those that follow at once, until it has `count_max` or `bytes_max`. They are valid
    // until the next call.
    Result<std::vector<TopicRecord>> read(int timeout_ms, std::size_t count_max, std::size_t bytes_max);
    std::string_view header(const char* name) const;       // of the last one; empty: it has none
    std::int64_t known_end(std::int32_t partition) const;  // as of the last fetch; negative: not known

  private:
    struct State;
    TopicReader();
    std::unique_ptr<State> state_;
};

}  // namespace weir::adapters
