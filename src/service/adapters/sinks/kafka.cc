// Kafka. The position is saved after the brokers have confirmed a batch, so a crash can repeat records.
//
// With FORMAT RECORDS, an event goes to the partition of the same number. Otherwise its key decides.
//
// A record of a view has the header weir-pass: the sink, the pass and the row's window. A sweep reads the topic back,
// and writes a tombstone for each key whose last record is of an earlier pass.
#include "adapters/detail/kafka_client.h"
#include "adapters/sinks/sinks.h"
#include "adapters/topic_reader.h"
#include "base/number_text.h"
#include "base/text.h"
#include "os/client_library.h"
#include "record/batch.h"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace weir::adapters {
namespace {

constexpr const char* kafka_pass_header = "weir-pass";

class KafkaTarget final : public Target {
  public:
    explicit KafkaTarget(const Sink& sink) : sink_(sink) {}

    Result<std::optional<Position>> begin() override {
        TRY(producer_.open(sink_.connection, RD_KAFKA_PRODUCER, sink_.target));
        partitions_ = TRY(producer_.count_partitions());  // creates the topic, if the brokers do that
        return std::optional<Position>();
    }

    Status write(const Batch& batch) override {
        // After a wait, a run begins with the refused row. Each attempt would repeat the rows that are sent with it.
        if (!batch.rows.empty() && !std::exchange(has_sent_, true)) TRY(send(batch.rows.first(1), batch.pass));
        const auto is_confirmed = [this](const Row& row) { return confirmed_.contains({row.key, &row}); };
        while (!std::ranges::all_of(batch.rows, is_confirmed))
            TRY(send(batch.rows, batch.pass));
        for (const Row& row : batch.rows)
            confirmed_.erase({row.key, &row});
        return {};
    }

    Status sweep(const std::string& pass, std::int64_t kept_before_ms) override {
        const auto reader = TRY(TopicReader::open(sink_.connection, sink_.target));
        std::set<std::int32_t> unread;
        for (std::int32_t partition = TRY(reader->count_partitions()); partition-- > 0;) {
            TRY(reader->start(partition, RD_KAFKA_OFFSET_BEGINNING));
            unread.insert(partition);
        }
        std::set<std::string, std::less<>> stale;
        while (!unread.empty()) {
            const std::vector<TopicRecord> records = TRY(reader->read(3 * kafka_timeout_ms, 1, SIZE_MAX));
            if (records.empty()) return Error{Errc::io, "Kafka: the topic cannot be read back"};
            const TopicRecord& found = records.front();
            if (found.is_end) unread.erase(found.partition);
            if (!found.key) continue;
            const std::string_view note = reader->header(kafka_pass_header);
            const auto window_ms = leading_number<std::int64_t>(note.substr(note.rfind(' ') + 1));
            if (found.value && note.starts_with(sink_.id) && !note.starts_with(sink_.id + ' ' + pass + ' ') &&
                window_ms >= kept_before_ms)
                stale.emplace(*found.key);
            else
                stale.erase(std::string(*found.key));
        }
        std::size_t count = 0;
        for (const std::string& key : stale) {
            TRY(produce(key, std::nullopt, 0, {}));
            if (++count % 10'000 == 0) TRY(flush());
        }
        return flush();
    }

  private:
    using Bytes = std::optional<std::string_view>;

    // Sends the rows that are not confirmed yet.
    Status send(std::span<const Row> rows, const std::string& pass) {
        outcomes_.assign(rows.size(), RD_KAFKA_RESP_ERR__IN_PROGRESS);
        Status queued;
        for (std::size_t r = 0; r < rows.size() && queued; r++)
            if (!confirmed_.contains({rows[r].key, &rows[r]})) queued = produce_row(rows[r], pass, &outcomes_[r]);
        const Status flushed = flush();
        for (std::size_t r = 0; r < rows.size(); r++) {
            if (outcomes_[r] != RD_KAFKA_RESP_ERR_NO_ERROR) continue;
            // Later records of its key that have overtaken it are sent again, so that the key's last one is right.
            auto later = std::next(confirmed_.emplace(rows[r].key, &rows[r]).first);
            while (rows[r].key && later != confirmed_.end() && later->first == rows[r].key)
                later = confirmed_.erase(later);
        }
        return queued ? flushed : queued;
    }

    Result<std::int32_t> partition_of(const Row& event) {
        if (sink_.format != FileFormat::records) return RD_KAFKA_PARTITION_UA;
        if (event.partition >= partitions_) partitions_ = TRY(producer_.count_partitions());
        if (event.partition < partitions_) return event.partition;
        return make_error(Errc::unsupported, "FORMAT RECORDS keeps each record's partition, and topic ", sink_.target,
                          " has no partition ", event.partition, ". Give it as many partitions as ",
                          sink_.relation_name, " has, then use RESUME SINK");
    }

    Status produce_row(const Row& row, const std::string& pass, rd_kafka_resp_err_t* outcome) {
        if (sink_.relation.kind != Relation::Kind::keyed)
            return produce(row.key, row.value, row.time_ms, TRY(record::read_headers(row.headers)), outcome,
                           TRY(partition_of(row)));
        const std::string note = concat(sink_.id, ' ', pass, ' ', row.time_ms);
        return produce(row.key, row.is_deleted ? Bytes() : Bytes(row.json), 0, {{kafka_pass_header, note}}, outcome);
    }

    // `time_ms` 0: now. `outcome` is set by the end of the next flush().
    Status produce(Bytes key, Bytes value, std::int64_t time_ms, const std::vector<record::Header>& headers,
                   rd_kafka_resp_err_t* outcome = nullptr, std::int32_t partition = RD_KAFKA_PARTITION_UA) {
        fields_.clear();
        const auto add = [this](rd_kafka_vtype_t type) -> rd_kafka_vu_t& {
            fields_.emplace_back().vtype = type;
            return fields_.back();
        };
        add(RD_KAFKA_VTYPE_RKT).u.rkt = producer_.topic();
        add(RD_KAFKA_VTYPE_PARTITION).u.i32 = partition;
        add(RD_KAFKA_VTYPE_OPAQUE).u.ptr = outcome;
        add(RD_KAFKA_VTYPE_MSGFLAGS).u.i = RD_KAFKA_MSG_F_COPY;
        add(RD_KAFKA_VTYPE_TIMESTAMP).u.i64 = std::max<std::int64_t>(time_ms, 0);
        if (key) add(RD_KAFKA_VTYPE_KEY).u.mem = {const_cast<char*>(key->data()), key->size()};
        if (value) add(RD_KAFKA_VTYPE_VALUE).u.mem = {const_cast<char*>(value->data()), value->size()};
        names_.resize(headers.size());
        for (std::size_t i = 0; i < headers.size(); i++) {
            const std::string_view bytes = headers[i].value;
            names_[i] = headers[i].key;
            add(RD_KAFKA_VTYPE_HEADER).u.header = {names_[i].c_str(), bytes.data(), static_cast<ssize_t>(bytes.size())};
        }
        rd_kafka_error_t* const error = CLIENT(rd_kafka_produceva)(producer_.handle(), fields_.data(), fields_.size());
        if (error == nullptr) return {};
        const rd_kafka_resp_err_t code = CLIENT(rd_kafka_error_code)(error);
        CLIENT(rd_kafka_error_destroy)(error);
        return failure(code);
    }

    Status flush() {
        CLIENT(rd_kafka_flush)(producer_.handle(), -1);  // each record is delivered, or times out
        const rd_kafka_resp_err_t code = producer_.take_undelivered();
        return code == RD_KAFKA_RESP_ERR_NO_ERROR ? Status() : failure(code);
    }

    Error failure(rd_kafka_resp_err_t code) {
        constexpr std::array of_rows{RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE,
                                     RD_KAFKA_RESP_ERR_INVALID_RECORD, RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP};
        const char* const advice =
            code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ? "; raise the topic's max.message.bytes" : "";
        return Error{std::ranges::count(of_rows, code) > 0 ? Errc::invalid_argument : Errc::io,
                     producer_.failure(code).detail + advice};
    }

    const Sink& sink_;
    std::vector<rd_kafka_resp_err_t> outcomes_;  // of the rows in send()
    // Rows that the brokers have, until a write() of them succeeds. The parts of a refused batch have the same rows.
    std::set<std::pair<Bytes, const Row*>> confirmed_;
    bool has_sent_ = false;
    std::int32_t partitions_ = 0;  // of the topic
    KafkaClient producer_;
    std::vector<rd_kafka_vu_t> fields_;
    std::vector<std::string> names_;  // of headers, with the NUL that librdkafka wants
};

}  // namespace

std::unique_ptr<Target> kafka_target(const Sink& sink) {
    return std::make_unique<KafkaTarget>(sink);
}

Result<std::string> test_kafka(const connection::Connection& connection) {
    KafkaClient client;
    TRY(client.open(connection, RD_KAFKA_CONSUMER, ""));
    return "Kafka with " + people_count_of(TRY(client.count_partitions()), "broker");
}

}  // namespace weir::adapters
