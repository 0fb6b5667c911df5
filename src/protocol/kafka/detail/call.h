// One request, from its last byte until its response has been handed to the connection.
//
// Owner: the loop, or the one thread that the request's action has passed the call to.
#pragma once

#include "auth/authenticator.h"
#include "auth/scram.h"
#include "intake/ledger.h"
#include "kafka/detail/survey.h"
#include "kafka/requests.h"
#include "os/address.h"
#include "os/disk.h"
#include "record/stream.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::kafka {

class Broker;
struct Brokers;

// What a request wants of its caller's role.
enum class Need : std::uint8_t {
    any,    // Metadata: producers need it as well as consumers
    send,   // a sender, a writer or an admin
    read,   // a reader or more
    write,  // a writer or more
    admin,
};

// Who is at the other end of a connection. Immutable: authentication makes a new one.
struct Client {
    auth::Caller caller;
    std::string host;      // its address, without the port
    os::HostPort reached;  // our end of the connection
};

// What a client has said about itself, and the steps of SASL. Owner: the loop.
struct Login {
    enum class Step : std::uint8_t {
        none,
        request,    // SaslAuthenticate comes next
        bare_token  // after SaslHandshake 0: the next frame is the token, without a header
    };
    Step next = Step::none;
    std::optional<auth::ScramExchange> scram;  // nullopt: the mechanism is PLAIN
    bool is_done = false;
    bool is_librdkafka = false, is_java = false;  // by the software name in its ApiVersions
    std::shared_ptr<const Client> client;
    std::int64_t metadata_waits_from_us = INT64_MIN;  // until then, Metadata does not wait for this node to catch up
    bool fetch_catches_up = true;                     // the first Fetch does, and the first after each Metadata
};

// Takes the client's next SASL token, and returns the server's. The user is an API key's name, and the password is the
// key. A server without keys takes any user and password.
// Errors: unauthorised, invalid_argument, recovering; the connection must end then.
Result<std::string> log_in(auth::Authenticator& authenticator, Login& login, std::string_view token);

struct FoundTopic {
    Code code = Code::none;
    record::StreamPtr stream = nullptr;  // null unless the code is none
    Code code_at(PartitionNo partition) const {
        const bool is_absent = stream != nullptr && (partition < 0 || partition >= stream->schema.partitions);
        return is_absent ? Code::unknown_topic_or_partition : code;
    }
};

struct CheckedPartition {
    PartitionNo partition = 0;
    Code code = Code::none;
};
using CheckedPartitions = std::vector<Topic<CheckedPartition>>;

struct Piece {
    std::string bytes;
    os::FilePart then_from_file = {};
};

struct Response {
    enum class Then : std::uint8_t { go_on, close };
    std::vector<Piece> pieces;  // of its bytes, which begin with their size; none: nothing is sent
    Then then = Then::go_on;
    std::string why = {};  // of a close, for the log
};

// The first version in which a response begins with throttle_time_ms.
enum class ThrottleSince : std::int16_t {};
inline constexpr ThrottleSince no_throttle{INT16_MAX};  // it comes later in the response, or not at all

class Call {
  public:
    Call(Broker& owner, std::shared_ptr<Login> of_connection, std::function<void(Response)> deliver)
        : broker(owner), login(std::move(of_connection)), client(login->client), deliver_(std::move(deliver)) {}

    Broker& broker;
    const std::shared_ptr<Login> login;
    const std::shared_ptr<const Client> client;
    std::uint64_t connection = 0;  // a connection that was accepted later has a higher number
    RequestHeader header;
    std::string body;      // the whole frame, which the request's views point into. 64 more bytes are readable
    intake::Lease memory;  // of `body`
    // For throttle_time_ms. The connection begins no other request for as long after the response.
    std::int32_t throttle_ms = 0;
    std::atomic<bool> is_abandoned{false};  // the client has closed its side, or the server stops
    SurveyPtr survey;                       // null: there is one shard, or the request is only for this one

    // The streams that the request can name: with a survey, those of all shards.
    std::shared_ptr<const catalog::CatalogSnapshot> names() const;
    std::map<ShardId, Brokers> brokers_by_shard() const;  // without a survey, only this node's
    void survey_again();                                  // after it has created a topic. Blocks

    void drop_body();  // before a long wait, once no view is needed

    // These count and log a refusal. Outside of a key's scope the code is the same whether the topic exists or not.
    Code check(Need need) const;  // cluster_authorization_failed
    Code check_topic(std::string_view name, Need need) const;
    FoundTopic find_topic(std::string_view name, Need need) const;
    Code check_group(std::string_view name, Need need = Need::read) const;  // also invalid_group_id
    Code check_transaction(std::string_view name, Need need) const;         // a key uses the ids that match its groups
    // False for a name outside of the key's scope, and for a flow that is computed from one. find_topic() does not find
    // such a flow.
    bool sees(std::string_view name) const;

    // Lists a change in sys.audit, with the request's name. Does not wait until that is stored.
    void audit(std::string_view action, std::string_view object, std::string_view detail = {}) const;

    Writer response(ThrottleSince throttle = {}) const;  // with its header, and throttle_time_ms
    // Exactly one of these three ends the call. Any thread.
    // Adds the last tags. `before`: what was taken from `out` earlier, with large values between that were not copied.
    void answer(Writer&& out, Response::Then then = Response::Then::go_on, std::vector<Piece> before = {});
    void answer_nothing() { end({}); }
    // After the responses to earlier requests.
    void hang_up(std::string why) { end({{}, Response::Then::close, std::move(why)}); }

  private:
    void end(Response response);

    std::function<void(Response)> deliver_;
};

}  // namespace weir::kafka
