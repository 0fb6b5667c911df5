// Compares records of mirrored topics with those in Kafka: their offsets, times, keys, values and headers. It works in
// steps, so the copy goes on. Each side compacts by itself, so in a compacted topic a record is unchecked if only we
// have it, or if a later one of its key replaces it. Errors: io, and those of log::PartitionReader.
#pragma once

#include "adapters/topic_reader.h"
#include "connect/worker/job.h"
#include "query/partition_reads.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

class TopicComparison {
  public:
    struct Range {
        std::string topic;
        std::int32_t partition = 0;
        std::int64_t from = 0, to = 0;  // Kafka has these offsets, and view.db shows them
    };
    TopicComparison(Job& job, std::vector<Range> ranges) : job_(job), waiting_(std::move(ranges)) {}

    Result<bool> step();  // true: it is done

    Verification found;
    std::map<std::string, std::string> changed_topics;  // each with the place of a record that differs

  private:
    struct Reading {
        Range left;
        query::PartitionRecords own;
        bool is_compacted = false;
        std::int64_t own_end = 0;
        // Of a compacted topic: the offsets of the records that we lack, by key, until a later one replaces them.
        std::map<std::string, std::int64_t, std::less<>> lacking = {};
    };
    Status start(Range range);
    Status compare(Reading& reading, const adapters::TopicRecord& theirs);
    void note_replaced(Reading& reading, std::string_view key);
    Status finish(Reading& reading);
    void note(const Reading& reading, std::int64_t offset, const char* what, std::int64_t& count);

    Job& job_;
    std::size_t lacking_bytes_ = 0;
    std::vector<Range> waiting_;
    std::unique_ptr<adapters::TopicReader> reader_;
    std::map<std::pair<std::string, std::int32_t>, Reading> readings_;
    std::int64_t heard_us_ = job_.clock.monotonic_us();
};

}  // namespace weir::connect
