// The requests that a sink has not finished yet, in the order of their stream, and which of them to make next.
//
//   add() -> waits for the call before it with the same key -> ready -> next() -> finish() -> pop(), in order
//                                                                ^---- a pause ------'
//
// Answers leave in the order of their events. So one position says what is stored, and the stream of answers is no
// more out of order than its input.
//
// A 403, a 429, a 504 or a timeout can be the fault of the event or of the service. It counts against ATTEMPTS only if
// the service singles the event out: it has answered several later ones, and has not begun to fail others.
//
// If every batch has a bad event, all of them fail, as in an outage. So the oldest batch is split before that is
// decided, and its smaller parts show whether the service answers.
//
// It has no threads and no clock. Owner: the process's main thread.
#pragma once

#include "connect/worker/calls/call.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace weir::connect {

struct CallEvent {
    DeadLetter letter;            // `passed` is the position after it
    std::string cursor = {};      // after the event; empty: it is a dead letter that is sent again
    std::int64_t arrived_ms = 0;  // when it was stored
};

struct Call {
    std::vector<CallEvent> events;  // one, or a webhook's batch
    connection::WebhookMessage request;
    std::optional<std::string> key;    // calls with the same key are made one after the other
    std::int64_t from = 0;             // of a batch: the position before it
    bool is_part = false;              // of a batch that was split
    CallOutcome outcome = {};          // of the last attempt
    bool is_over = false;              // it has an answer, or has failed for good
    std::int64_t failed_since_us = 0;  // 0: no attempt has failed

    bool is_answered() const { return is_over && outcome.kind == CallOutcome::Kind::answered; }

  private:
    friend class CallQueue;
    std::uint64_t number_ = 0;                                  // of its first event
    std::int64_t failures_ = 0, attempts_ = 0, undecided_ = 0;  // all of them; those that count; those that may yet
    // By the queue's count of requests: its last one, the last one that the service may have failed by its own fault,
    // and the one from which `later_answers_` counts.
    std::uint64_t sent_at_ = 0, failed_at_ = 0, counts_from_ = 0;
    std::int64_t later_answers_ = 0, later_events_ = 0;  // the second counts the events of those requests
    bool was_singled_out_ = false;                       // when it was last sent
    bool has_met_outage_ = false;
    Call* next_of_key_ = nullptr;
    std::size_t bytes_ = 0;
};

class CallQueue {
  public:
    // `clauses` outlives it. With `stops_on_error`, a key's later events wait until one that has failed is popped.
    CallQueue(const sql::CallClauses& clauses, bool stops_on_error)
        : clauses_(clauses), stops_on_error_(stops_on_error) {}

    // One that is over already is never sent.
    void add(Call added);
    // Returns a call to make now, or null. It stays valid until it is popped. Above `bytes_max` only the oldest is
    // made.
    Call* next(std::int64_t now_us, std::size_t bytes_max);
    void finish(Call& call, CallOutcome outcome, std::int64_t now_us, bool is_last_attempt = false);
    std::int64_t next_due_us(std::int64_t now_us) const;  // when a pause or the rate lets next() return more

    Call* front() { return calls_.empty() ? nullptr : &calls_.front(); }
    void pop();                                        // the front, which is over
    void split(Call& batch, Call first, Call second);  // replaces a failed batch by its halves
    // Tries the failed front again, after a pause. No other call begins until it is popped.
    void hold_at_front(std::int64_t now_us);
    bool is_held() const { return is_held_; }

    std::size_t size() const { return calls_.size(); }
    std::size_t bytes() const { return bytes_ + cache_bytes_; }
    bool has_free_sender() const { return std::ssize(ready_) + in_flight_ < clauses_.concurrency; }
    // A webhook's default: no request begins until the one before it is popped.
    bool is_strictly_ordered() const { return clauses_.concurrency == 1 && clauses_.attempts == 0; }

  private:
    struct Shared {
        std::vector<Call*> waiting;         // for the call that is under way
        std::optional<CallOutcome> answer;  // of that call
        std::int64_t expires_us = 0;
    };
    using SharedByRequest = std::map<std::string, Shared>;

    void admit(Call& call);
    Call& choose() const;
    bool is_singled_out(const Call& call) const;
    void note_answer(const Call& answered);
    void excuse(Call& call) const;
    bool may_probe(const Call& batch, std::int64_t now_us) const;
    bool is_out_of_attempts(const Call& call, std::int64_t now_us) const;
    bool shares_answer(Call& call, std::int64_t now_us);
    void share(const Call& call, std::int64_t now_us);
    void end(Call& call);
    void release_key(Call& call);
    std::int64_t pause_us(const Call& call) const;
    bool is_service_down() const;

    const sql::CallClauses& clauses_;
    const bool stops_on_error_;
    std::list<Call> calls_;
    std::map<std::string, Call*> last_of_key_;
    std::map<std::uint64_t, Call*> ready_;       // the oldest goes first, because it holds up the others' answers
    std::multimap<std::int64_t, Call*> paused_;  // by the end of the pause
    std::map<std::uint64_t, Call*> open_;        // those that were sent, and are not over
    SharedByRequest shared_;
    std::deque<SharedByRequest::iterator> cached_;  // those with an answer, the oldest first
    std::uint64_t added_ = 0, requests_ = 0, turns_ = 0;
    std::int64_t in_flight_ = 0, unavailable_in_a_row_ = 0, next_call_us_ = 0, next_probe_us_ = 0;
    std::size_t bytes_ = 0, cache_bytes_ = 0;
    bool is_held_ = false, is_throttled_ = false;
};

}  // namespace weir::connect
