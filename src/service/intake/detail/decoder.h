// The steps from a body to the request that a shard takes. Each thread that decodes has its own Decoder, so they share
// nothing. A step that is too large or too slow for its thread stops, and the next thread continues from there.
#pragma once

#include "intake/detail/first_event.h"
#include "intake/intake.h"
#include "record/events_pool.h"
#include "record/json.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

namespace weir::intake {

// One body on its way. Owner: the thread that has its next step.
struct Work {
    Plan plan;
    std::string body;  // until it moves into `request`
    record::BodyShape shape = record::BodyShape::json;
    record::Reject refused = record::Reject::none;  // of Plan::make_event
    std::string refused_message;
    std::size_t held_bytes = 0;     // of the body
    std::size_t decoded_bytes = 0;  // of the body and its columns
    FirstEvent first;               // of a stream that has to be created
    std::vector<Warning> warnings;
    bool is_table = false;                             // Plan::table goes once the body is NDJSON
    std::map<std::int64_t, std::string> table_faults;  // why rows are no events, by number; the first ones
    std::optional<record::Translated> translated;      // its text has become the body
    std::vector<std::uint32_t> rejected;               // Receipt::rejected
    record::StreamPtr stream;                          // once it is found or created
    bool is_unmade = false;  // `stream` is only what the first event of a dry run would create
    bool creates_stream = false;
    bool has_member_warnings = false;
    bool is_placed = false;  // shard 0 was asked where the stream belongs
    record::Fingerprint body_print;
    bool has_slow_checks = false;  // that is why it needs another thread
    bool is_large = false;         // it needs weir-large
    bool has_waited_for_schemas = false;
    bool has_request_member = false;
    bool is_masked = false;
    bool has_now_defaults = false;  // `body` has been rewritten for DEFAULT now()
    bool has_deletions = false;     // its null values were rewritten as deletions of rows
    bool was_staged = false;        // its batch was transactional before it was rewritten
    bool is_copied = false;         // decode_copied_batch(), or a batch that a transaction releases
    std::optional<replica::IngestRequest> request;
    replica::IngestOutcome outcome;

    // The body, without the originals of records that could not be translated.
    std::string_view json() const {
        return std::string_view(body).substr(0, translated ? translated->lines_bytes : body.size());
    }
};

enum class Step : std::uint8_t {
    ended,         // Work::outcome is set
    decoded,       // Work::request is set
    wants_thread,  // advance() on a thread with a higher limit
    wants_stream,  // have the catalog create it, then with_stream()
    wants_shard,   // this shard does not have the stream: pass the body on, or set is_placed and advance()
};

inline Step end_with(Work& work, Error error, replica::BatchFault fault = replica::BatchFault::none) {
    work.outcome.status = std::move(error);
    work.outcome.fault = fault;
    return Step::ended;
}

class Decoder {
  public:
    // Leaves to another thread: bodies above `bytes_max` after decompression, and events whose CHECKs read more than a
    // sixteenth of that. `pause`: see record::JsonDecoder.
    Decoder(const Options& options, const Parts& parts, std::size_t bytes_max, void (*pause)() = nullptr)
        : options_(options), parts_(parts), bytes_max_(bytes_max), decoder_(pause) {}

    Step advance(Work& work) { return work.stream ? decode(work) : begin(work); }
    Step with_stream(Work& work, Result<record::StreamPtr> stream);

  private:
    struct Checks {
        record::StreamPtr stream;  // keeps the schema that `check` refers to
        std::unique_ptr<record::ColumnCheck> check;
    };
    Step begin(Work& work);
    Step translate(Work& work);
    Step find_stream(Work& work);
    Step decode(Work& work);
    Step with_named_stream(Work& work, record::StreamPtr stream);
    Step make_request(Work& work, record::EventsPtr events, shard::Handle& shard) const;
    std::string mark_of(const record::Stream& stream, const record::DecodedEvents& events) const;
    std::int64_t now_ms(const shard::Handle& shard) const;
    // client_batch.cc
    Step find_topic(Work& work);
    Step decode_batch(Work& work);
    Step check_records(Work& work, std::unique_ptr<replica::ClientBatch> batch, bool has_null);
    void log_extra_digits(Work& work, const record::DecodedEvents& events);
    Step wait_for_schemas(Work& work, shard::Handle& shard);
    Status add_request_member(Work& work) const;
    Status mask(Work& work, const shard::Handle& shard) const;
    void add_advice(const Work& work, record::DecodedEvents& events) const;
    static void warn_of_extra_digits(Work& work, const record::DecodedEvents& events);
    void warn_of_unread_values(Work& work);
    void log_once(const Work& work, std::string_view event, const std::string& message);
    Status make_lines(Work& work) const;
    std::unique_ptr<replica::RequestKey> key_of(Work& work, shard::Handle& shard) const;
    Result<record::ColumnCheck*> checks_of(const record::StreamPtr& stream);

    const Options options_;
    const Parts parts_;
    const std::size_t bytes_max_;
    record::JsonDecoder decoder_;
    record::EventsPool events_;
    std::unordered_map<std::uint64_t, Checks> checks_;  // by packed id
    std::unordered_set<std::string> logged_warnings_;   // streams with their warnings
};

}  // namespace weir::intake
