#include "connect/worker/call_queue.h"

#include "base/check.h"
#include "base/limits.h"

#include <algorithm>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::int64_t call_pause_us_min = 250'000, call_pause_us_max = 30'000'000;
constexpr std::int64_t unavailable_in_a_row_max = 20;  // then the service gets one call at a time, after a pause
constexpr std::size_t cache_bytes_max = 32 * limits::mib, bytes_beside_call = 512;

std::string request_identity(const connection::WebhookMessage& request) {
    return concat(request.path, '?', request.query, '\n', request.body);
}

}  // namespace

void CallQueue::add(DeadLetter event, Result<connection::WebhookMessage> request, std::string cursor,
                    std::int64_t arrived_ms) {
    Call& call = calls_.emplace_back();
    call.event = std::move(event);
    call.cursor = std::move(cursor);
    call.arrived_ms = arrived_ms;
    call.number_ = added_++;
    if (request) call.request = std::move(request).value();
    // The event is there as JSON, as it was sent, and as columns.
    bytes_ += call.bytes_ = 3 * call.event.json.size() + call.request.body.size() + bytes_beside_call;
    if (!request) {  // NOLINT(bugprone-use-after-move): only its value was moved
        call.outcome = {CallOutcome::Kind::refused, request.error().detail};
        call.is_over = true;
    } else if (Call* const before = call.event.key ? std::exchange(last_of_key_[*call.event.key], &call) : nullptr) {
        before->next_of_key_ = &call;
    } else {
        ready_[call.number_] = &call;
    }
}

bool CallQueue::is_service_down() const {
    return unavailable_in_a_row_ >= unavailable_in_a_row_max;
}

Call* CallQueue::next(std::int64_t now_us, std::size_t bytes_max) {
    for (; !paused_.empty() && paused_.begin()->first <= now_us; paused_.erase(paused_.begin()))
        ready_[paused_.begin()->second->number_] = paused_.begin()->second;
    while (!ready_.empty()) {
        Call& call = *ready_.begin()->second;
        if ((is_held_ || bytes_ > bytes_max) && &call != front()) return nullptr;
        if (shares_answer(call, now_us)) continue;
        if (now_us < next_call_us_ || in_flight_ >= (is_service_down() ? 1 : clauses_.concurrency)) return nullptr;
        ready_.erase(call.number_);
        if (clauses_.cache_ms > 0) shared_.try_emplace(request_identity(call.request));
        if (clauses_.rate > 0) {
            // A caller that wakes a little late does not lower the rate.
            const std::int64_t interval_us = (1000 * clauses_.rate_per_ms + clauses_.rate - 1) / clauses_.rate;
            next_call_us_ =
                std::max(next_call_us_, now_us - std::min<std::int64_t>(interval_us / 2, 1000)) + interval_us;
        }
        in_flight_++;
        return &call;
    }
    return nullptr;
}

// True: the call has the answer to an equal request, or waits for one, and is no longer ready.
bool CallQueue::shares_answer(Call& call, std::int64_t now_us) {
    if (clauses_.cache_ms == 0) return false;
    for (; !cached_.empty() && (cached_[0]->second.expires_us <= now_us || cache_bytes_ > cache_bytes_max);
         cached_.pop_front()) {
        cache_bytes_ -= cached_[0]->first.size() + cached_[0]->second.answer->text.size() + bytes_beside_call;
        shared_.erase(cached_[0]);
    }
    const auto equal = shared_.find(request_identity(call.request));
    if (equal == shared_.end()) return false;
    ready_.erase(call.number_);
    if (!equal->second.answer) {
        equal->second.waiting.push_back(&call);
        return true;
    }
    call.outcome = *equal->second.answer;
    end(call);
    return true;
}

void CallQueue::share(const Call& call, std::int64_t now_us) {
    if (clauses_.cache_ms == 0) return;
    const auto own = shared_.find(request_identity(call.request));
    for (Call* waiting : std::exchange(own->second.waiting, {}))
        ready_[waiting->number_] = waiting;
    if (call.outcome.kind != CallOutcome::Kind::answered) {
        shared_.erase(own);
        return;
    }
    own->second.answer = call.outcome;
    own->second.expires_us = now_us + 1000 * clauses_.cache_ms;
    cached_.push_back(own);
    cache_bytes_ += own->first.size() + call.outcome.text.size() + bytes_beside_call;
}

void CallQueue::finish(Call& call, CallOutcome outcome, std::int64_t now_us, bool is_last_attempt) {
    using enum CallOutcome::Kind;
    const CallOutcome::Kind kind = outcome.kind;
    in_flight_--;
    call.outcome = std::move(outcome);
    share(call, now_us);
    unavailable_in_a_row_ = kind == unavailable ? unavailable_in_a_row_ + 1 : 0;
    if (kind == answered) {
        answers_++;
        return end(call);
    }
    // An outage must not turn the backlog into dead letters, so it counts only while other events get answers.
    const bool answers_others = std::exchange(call.answers_before_, answers_) < answers_;
    if (kind == failed || (kind == unavailable && answers_others)) call.attempts_++;
    if (call.failed_since_us == 0) call.failed_since_us = now_us;
    if (is_service_down()) next_call_us_ = std::max(next_call_us_, now_us + call_pause_us_min);
    next_call_us_ = std::max(next_call_us_, now_us + 1000 * call.outcome.retry_after_ms);
    if (kind == refused || is_last_attempt || call.attempts_ >= clauses_.attempts) return end(call);
    pause(call, now_us);
}

void CallQueue::pause(Call& call, std::int64_t now_us) {
    const std::int64_t doublings = std::min<std::int64_t>(call.failures_++, 10);
    const std::int64_t until_us = now_us + std::min(call_pause_us_min << doublings, call_pause_us_max);
    paused_.emplace(call.outcome.retry_after_ms > 0 ? now_us : until_us, &call);
    if (call.outcome.kind == CallOutcome::Kind::throttled && call.outcome.retry_after_ms == 0)
        next_call_us_ = std::max(next_call_us_, until_us);
}

void CallQueue::end(Call& call) {
    call.is_over = true;
    call.bytes_ += call.outcome.text.size();
    bytes_ += call.outcome.text.size();
    if (call.is_answered() || !stops_on_error_) release_key(call);
}

void CallQueue::release_key(Call& call) {
    if (Call* const after = std::exchange(call.next_of_key_, nullptr)) ready_[after->number_] = after;
    const auto last = call.event.key ? last_of_key_.find(*call.event.key) : last_of_key_.end();
    if (last != last_of_key_.end() && last->second == &call) last_of_key_.erase(last);
}

std::int64_t CallQueue::next_due_us(std::int64_t now_us) const {
    const std::int64_t paused_us = paused_.empty() ? INT64_MAX : paused_.begin()->first;
    return next_call_us_ > now_us ? std::min(next_call_us_, paused_us) : paused_us;
}

void CallQueue::pop() {
    CHECK(calls_.front().is_over);
    release_key(calls_.front());
    bytes_ -= calls_.front().bytes_;
    calls_.pop_front();
    is_held_ = false;
}

void CallQueue::hold_at_front(std::int64_t now_us) {
    is_held_ = true;
    Call& call = calls_.front();
    if (call.failed_since_us == 0) return;  // it has no request that could be tried
    call.is_over = false;
    call.bytes_ -= call.outcome.text.size();
    bytes_ -= call.outcome.text.size();
    pause(call, now_us);
}

}  // namespace weir::connect
