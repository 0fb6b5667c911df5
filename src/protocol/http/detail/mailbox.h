// How other threads reach the loop: one inbox of messages and an eventfd that the loop polls. Shared by shared_ptr,
// so that a worker that answers after the door has gone posts into something that still exists. post:
// any thread. drain: the loop.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "http/access_rules.h"
#include "os/inbox.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace weir::http {

// Callbacks carry this, never a pointer: the connection may die first.
using ConnectionId = Id<struct ConnectionTag, std::uint64_t>;

struct AnswerRead {  // from a worker: what was kept under an Idempotency-Key
    ConnectionId connection;
    Result<std::string> kept;
};
struct ReplyPart {  // from a worker: bytes of an answer
    ConnectionId connection;
    std::string bytes;
    int status = 200;
    bool last = false;
    bool close = false;  // with the last part: the end of the connection ends the answer (HTTP/1.0)
    bool cut = false;    // the answer cannot be finished: close, so that nobody takes it for whole
};
struct Call;
struct QueryFound {  // from a worker: a query or a write, which belongs to the threads for those
    std::shared_ptr<Call> call;
};
struct TaggedAnswer;
struct RunEnded {  // from a worker: the answer for all that wait for this run (serving/shared_runs.h)
    std::string run;
    std::shared_ptr<const TaggedAnswer> answer;  // null: see Reply::unshare()
};
struct WorkerFree {
    std::size_t worker = 0;
};
struct WriteEnded {
    std::shared_ptr<Call> call;
};
struct SocketRoom {  // from the live thread: it has looked at so much that reading may go on
    ConnectionId connection;
};
struct TailsWait {            // from the live thread: a tail finds no room for its next page
    std::size_t holders = 0;  // who has more than so many bytes on their way keeps it from that
};
struct RulesChanged {  // from any thread
    std::shared_ptr<const AccessRules> rules;
};
// The next four are of requests for another shard (passing/passing.h).
struct StatementElsewhere {  // from a worker, in place of an answer
    ConnectionId connection;
    ShardId shard;
    bool is_read = false;
    std::string body;  // inflated
};
struct PassRefreshed {  // the directory of shards
    std::uint64_t number = 0;
    Status status;
};
struct PassAnswered {
    std::uint64_t number = 0;
    Result<std::string> answer;
};
struct GuestCalled {
    std::string node;
    std::string call;
    std::function<void(Result<std::string>)> reply;
};
using Mail = std::variant<AnswerRead, ReplyPart, QueryFound, RunEnded, WorkerFree, WriteEnded, SocketRoom, TailsWait,
                          RulesChanged, StatementElsewhere, PassRefreshed, PassAnswered, GuestCalled>;

class Mailbox {
  public:
    static Result<std::shared_ptr<Mailbox>> make();  // io
    ~Mailbox();
    Mailbox(const Mailbox&) = delete;
    Mailbox& operator=(const Mailbox&) = delete;

    // Never refuses: a connection has one operation in flight, and answers are bounded by Flow.
    void post(Mail&& mail);
    void drain(std::vector<Mail>& out);
    int fd() const { return fd_; }  // readable when there is mail

  private:
    explicit Mailbox(int fd) : fd_(fd) {}
    os::Inbox<Mail> inbox_{SIZE_MAX};
    std::atomic<bool> signalled_{false};
    int fd_;
};

// Slows a worker down to the pace of its client: the loop posts how many bytes have left, or `gone`.
struct Flow {
    static constexpr std::int64_t gone = -1;
    os::Inbox<std::int64_t> credits{SIZE_MAX};
    // Of a WebSocket: bytes of messages that the live thread has not looked at. Above incoming_max reading stops.
    static constexpr std::size_t incoming_max = 64 * 1024;
    static constexpr std::size_t message_cost = 320;  // of each, beside its bytes
    std::atomic<std::size_t> incoming{0};
    // The client's end is closed, or at least says no more: nobody may be listening.
    std::atomic<bool> hung_up{false};
};

}  // namespace weir::http
