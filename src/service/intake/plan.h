// What a door knows about a body of events before it hands the body to the intake.
#pragma once

#include "intake/body.h"
#include "record/csv.h"
#include "record/json.h"
#include "record/text_encoding.h"
#include "record/translated.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::log {
struct TransactionPart;
}

namespace weir::intake {

// An event that was built from a body. If `reason` is not `none`, there is no event, and the body is rejected as it is.
struct MadeEvent {
    std::string event;  // with JsonDecoder::padding_bytes of capacity after its end
    record::Reject reason = record::Reject::none;
    std::string message;
};

struct Table {
    std::optional<record::TextEncoding> encoding{};  // nullopt: UTF-8
    record::CsvOptions options{};
};

inline constexpr std::size_t public_events_max = 500;

// A stream that a body of this type creates keeps its ids for an hour. Samples are many, and are retried at once.
inline constexpr std::string_view samples_content_type = "application/x-protobuf;proto=prometheus.WriteRequest";
// Of Loki's pushes, as their dead letters have it.
inline constexpr std::string_view log_lines_content_type = "application/x-loki-push";
// Of `weir produce --follow`. A stream that a body of this type creates gets a MIN, as one of telemetry does.
inline constexpr std::string_view followed_log_content_type = "application/x-ndjson;log=followed";

struct Plan {
    std::string stream;
    std::string content_type;                // as sent; kept with dead letters
    std::optional<record::BodyShape> shape;  // nullopt: JSON or NDJSON, if it looks like it
    // The body is a CSV table. It becomes NDJSON once the stream is known.
    std::optional<Table> table;
    Coding coding = Coding::identity;
    // Set if the body is JSON text that may have another encoding: this one, unless a byte order mark names another.
    std::optional<record::TextEncoding> json_encoding{};
    // Added to the dead letter of an event that is not UTF-8, for senders that get no warnings: how to name an
    // encoding.
    std::string_view encoding_example{};
    std::string key;                // makes the whole body safe to send again; empty: none
    std::string principal;          // whose key it is; empty if there are no API keys
    std::string owner{};            // of a stream that these events create: auth::Caller::owner()
    bool needs_serializer = false;  // set by the intake: the stream takes only Avro or Protobuf
    bool dry_run = false;           // only report what would become of the events
    // Set if the body is only part of one event. Gets the decompressed body, on any thread.
    std::function<MadeEvent(std::string_view body)> make_event;
    // Set if the body is a Kafka record batch for this partition. The only other fields that apply then are `stream`,
    // `hold_ms`, `follows_unstored` and `transaction`.
    std::optional<std::int32_t> partition = std::nullopt;
    bool follows_unstored = false;                              // see replica::ClientBatch
    std::shared_ptr<const log::TransactionPart> transaction{};  // the same. Only a transactional batch is staged
    // Set if the body is in another format. Gets the decompressed body, on any thread. After too_large it may be called
    // again, with a higher limit.
    std::function<Result<record::Translated>(std::string_view body, std::size_t bytes_max)> translate{};
    bool has_documents = false;  // Elasticsearch's: a new stream reads _id and @timestamp
    // The events go to another shard if that has the stream. Only for NDJSON and translated bodies, without a key.
    bool may_pass = false;
    // Set for a hook or a public key: a JSON object with the candidates for `_request` (detail/request_member.h). The
    // stream must exist then. Any body is taken, and what is not JSON is an invalid event.
    std::string request_fields{};
    bool is_public = false;  // with `request_fields`: tables are refused, and so are more than public_events_max
    // How long the sender can wait while its stream causes a long backlog (replica::IngestRequest). It must be 0 if the
    // sender does not wait for its answers, or would give up.
    std::uint16_t hold_ms = 0;
};

// Something that the sender should know although the events were stored.
struct Warning {
    std::string_view code;  // no_event_id, no_event_time, no_dedup, table, rounded, extra_places, extra_digits,
                            // not_utf8, and those of CsvCount
    std::string message;
    std::int64_t count = 0;  // of rows; 0: it is about the stream or the table
};

}  // namespace weir::intake
