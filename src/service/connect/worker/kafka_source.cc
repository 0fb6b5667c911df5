// Reads a Kafka topic. Each record's value is one event, and the offsets go into the same entry as the events.
#include "base/limits.h"
#include "base/text.h"
#include "connect/worker/job.h"
#include "target/topic_reader.h"

#include <algorithm>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::int64_t topic_events_max = 5'000;
constexpr std::int64_t partitions_every_us = 10'000'000;

class KafkaSource {
  public:
    explicit KafkaSource(Job& job) : job_(job), offsets_(job.progress.offsets) {}

    Error run() {
        reader_ = TRY(target::TopicReader::open(job_.connection, job_.definition.said.target));
        for (std::int64_t next_look_us = 0;;) {
            if (job_.clock.monotonic_us() >= next_look_us) {  // also notices that the brokers are gone
                TRY(start_partitions());
                next_look_us = job_.clock.monotonic_us() + partitions_every_us;
            }
            TRY(copy_some());
            TRY(job_.report());
        }
    }

  private:
    Status start_partitions() {
        using From = sql::ChangeConnector::From;
        const sql::ChangeConnector& said = job_.definition.said;
        const From from =
            offsets_.empty() ? said.from : From::beginning;  // a partition that is added later is read whole
        for (const std::int32_t count = TRY(reader_->count_partitions()); started_ < count; started_++) {
            const auto at = static_cast<std::size_t>(started_);
            const target::TopicReader::Offsets there = TRY(reader_->offsets(started_));
            if (at == offsets_.size())
                offsets_.push_back(from == From::now    ? there.end
                                   : from == From::time ? TRY(reader_->offset_at(started_, said.from_ms))
                                                        : there.first);
            if (offsets_[at] < there.first || offsets_[at] > there.end) {
                const std::string what = offsets_[at] > there.end
                                             ? "the topic is shorter than it was"
                                             : "Kafka removed " +
                                                   people_count_of(there.first - offsets_[at], "record") +
                                                   " before the source could read them";
                return Error{Errc::unsupported, "partition " + std::to_string(started_) + ": " + what +
                                                    ". Say where to go on: RESUME SOURCE " + said.name +
                                                    " FROM BEGINNING, FROM NOW or FROM 'time'"};
            }
            TRY(reader_->start(started_, offsets_[at]));
        }
        job_.mark_healthy();
        return job_.save_progress();
    }

    Status copy_some() {
        std::string events;
        std::int64_t count = 0;
        for (int timeout_ms = 250; count < topic_events_max && events.size() < limits::mib; timeout_ms = 0) {
            const std::optional<target::TopicRecord> record = TRY(reader_->next(timeout_ms));
            if (!record) break;
            std::int64_t& next = offsets_.at(static_cast<std::size_t>(record->partition));
            next = std::max(next, record->is_end ? record->offset : record->offset + 1);
            if (record->is_end) continue;
            const std::string_view value = record->value.value_or("");
            if (value.find_first_not_of(" \t\r\n") == std::string_view::npos) {
                job_.progress.position.refused++;
                TRY(job_.refuse({0, record->partition, record->offset, std::string(record->key.value_or("")),
                                 "the record has no value"}));
                continue;
            }
            // To JSON a CR is the same as an LF, and it does not end the line.
            const auto begin = std::ssize(events);
            events += value;
            std::replace(events.begin() + begin, events.end(), '\n', '\r');
            events += '\n';
            count++;
        }
        job_.progress.lag = 0;
        for (std::int32_t partition = 0; partition < started_; partition++)
            job_.progress.lag += std::max<std::int64_t>(
                reader_->known_end(partition) - offsets_[static_cast<std::size_t>(partition)], 0);
        return count == 0 ? Status() : job_.store(std::move(events), count);
    }

    Job& job_;
    std::vector<std::int64_t>& offsets_;  // the next one of each partition
    std::unique_ptr<target::TopicReader> reader_;
    std::int32_t started_ = 0;
};

}  // namespace

Error run_kafka_source(Job& job) {
    return KafkaSource(job).run();
}

}  // namespace weir::connect
