// The events whose answers a sink has not stored yet, in the order of their stream, and which of them to call next.
//
//   add() -> waits for the call before it with the same key -> ready -> next() -> finish() -> pop(), in order
//                                                                ^---- a pause ------'
//
// Answers leave in the order of their events. So one position says what is stored, and the stream of answers is no
// more out of order than its input. It has no threads and no clock. Owner: the process's main thread.
#pragma once

#include "connect/worker/call.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace weir::connect {

struct Call {
    DeadLetter event;  // `passed` is the position after it
    connection::WebhookMessage request;
    std::string cursor = {};           // after the event; empty: it is a dead letter that is sent again
    std::int64_t arrived_ms = 0;       // when the event was stored
    CallOutcome outcome = {};          // of the last attempt
    bool is_over = false;              // it has an answer, or has failed for good
    std::int64_t failed_since_us = 0;  // 0: no attempt has failed

    bool is_answered() const { return is_over && outcome.kind == CallOutcome::Kind::answered; }

  private:
    friend class CallQueue;
    std::uint64_t number_ = 0, answers_before_ = 0;  // the queue's answers at its last failure
    std::int64_t failures_ = 0, attempts_ = 0;       // all of them; those that count against the event
    Call* next_of_key_ = nullptr;
    std::size_t bytes_ = 0;
};

class CallQueue {
  public:
    // `clauses` outlives it. With `stops_on_error`, a key's later events wait until one that has failed is popped.
    CallQueue(const sql::CallClauses& clauses, bool stops_on_error)
        : clauses_(clauses), stops_on_error_(stops_on_error) {}

    // One that is over already is never sent.
    void add(DeadLetter event, Result<connection::WebhookMessage> request, std::string cursor, std::int64_t arrived_ms);
    // Returns a call to make now, or null. It stays valid until it is popped. Above `bytes_max` only the oldest is
    // made.
    Call* next(std::int64_t now_us, std::size_t bytes_max);
    void finish(Call& call, CallOutcome outcome, std::int64_t now_us, bool is_last_attempt = false);
    std::int64_t next_due_us(std::int64_t now_us) const;  // when a pause or the rate lets next() return more

    Call* front() { return calls_.empty() ? nullptr : &calls_.front(); }
    void pop();  // the front, which is over
    // Tries the failed front again, after a pause. No other call begins until it is popped.
    void hold_at_front(std::int64_t now_us);
    bool is_held() const { return is_held_; }

    std::size_t size() const { return calls_.size(); }
    std::size_t bytes() const { return bytes_ + cache_bytes_; }
    std::int64_t in_flight() const { return in_flight_; }

  private:
    struct Shared {
        std::vector<Call*> waiting;         // for the call that is under way
        std::optional<CallOutcome> answer;  // of that call
        std::int64_t expires_us = 0;
    };
    using SharedByRequest = std::map<std::string, Shared>;

    bool shares_answer(Call& call, std::int64_t now_us);
    void share(const Call& call, std::int64_t now_us);
    void end(Call& call);
    void release_key(Call& call);
    void pause(Call& call, std::int64_t now_us);
    bool is_service_down() const;

    const sql::CallClauses& clauses_;
    const bool stops_on_error_;
    std::deque<Call> calls_;
    std::map<std::string, Call*> last_of_key_;
    std::map<std::uint64_t, Call*> ready_;       // the oldest goes first, because it holds up the others' answers
    std::multimap<std::int64_t, Call*> paused_;  // by the end of the pause
    SharedByRequest shared_;
    std::deque<SharedByRequest::iterator> cached_;  // those with an answer, the oldest first
    std::uint64_t added_ = 0, answers_ = 0;
    std::int64_t in_flight_ = 0, unavailable_in_a_row_ = 0, next_call_us_ = 0;
    std::size_t bytes_ = 0, cache_bytes_ = 0;
    bool is_held_ = false;
};

}  // namespace weir::connect
