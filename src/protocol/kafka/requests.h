// The one table of requests: which there are, in which versions, and what reads each. ApiVersions, the encodings and
// the metrics all come from it. A new request is a row and a function in requests/.
//
//   request:    size i32 | key i16 | version i16 | correlation id i32 | client id, a classic string | tags | body
//   response:   size i32 | correlation id i32 | tags, except for ApiVersions | body
#pragma once

#include "base/result.h"
#include "kafka/wire.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

namespace weir::kafka {

// The number of a request. Only those that other code asks about have a name; the table has all of them.
enum class Key : std::int16_t {
    produce = 0,
    sasl_handshake = 17,
    api_versions = 18,
    txn_offset_commit = 28,
    sasl_authenticate = 36,
    incremental_alter_configs = 44,
};

class Call;
using CallPtr = std::shared_ptr<Call>;
// Serves a request that was read without a mistake. Runs once, on the loop.
using Action = std::function<void(const CallPtr& call)>;
// Only parses, so that nothing acts on half a request.
using ReadRequest = Action(Reader& in);

struct Api {
    Key key;
    const char* name;
    std::int16_t version_min, version_max;
    std::int16_t flexible_from;
    ReadRequest* read;
    bool needs_survey = false;  // it can name a topic of another shard (detail/survey.h)
};
std::span<const Api> apis();

struct RequestHeader {
    const Api* api = nullptr;
    std::int16_t version = 0;  // only that of ApiVersions can be one that is not offered
    std::int32_t correlation_id = 0;
    std::string_view client_id;
    bool is_offered() const { return api->version_min <= version && version <= api->version_max; }
    bool is_flexible() const { return is_offered() && version >= api->flexible_from; }
};

struct Request {
    RequestHeader header;
    Action action;
};

// `frame`: without its size; it must outlive the result. Bytes after the last field are ignored, as Kafka does, and
// librdkafka relies on it. Errors: invalid_argument, unsupported; the connection cannot go on after either.
Result<Request> parse_request(std::string_view frame);

}  // namespace weir::kafka
