#include "connect/worker/calls/call_queue.h"

#include "base/check.h"
#include "base/limits.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::int64_t call_pause_us_min = 250'000, call_pause_us_max = 30'000'000;
constexpr std::int64_t ordered_pause_us_max = 3'200'000;  // all other events wait for that one
// A failure counts against its event once the service has answered at least `several_answers` later events. Each other
// event that may also be failing raises that number by `many_answers`.
constexpr std::int64_t several_answers = 3, many_answers = 50;
constexpr std::int64_t unavailable_in_a_row_max = 20;  // then the service gets one call at a time, after a pause
constexpr std::int64_t probed_events_max = 8;
// A request that fails and then succeeds shows that the service is at fault. Smaller batches would waste its quota.
constexpr std::int64_t probe_pause_us = 60'000'000;
constexpr std::size_t cache_bytes_max = 32 * limits::mib, bytes_beside_call = 512;

std::string request_identity(const connection::WebhookMessage& request) {
    return concat(request.path, '?', request.query, '\n', request.body);
}

}  // namespace

void CallQueue::add(Call added) {
    added.number_ = std::exchange(added_, added_ + added.events.size());
    admit(calls_.emplace_back(std::move(added)));
}

void CallQueue::split(Call& batch, Call first, Call second) {
    CHECK(batch.is_over);
    first.number_ = batch.number_;
    second.number_ = first.number_ + first.events.size();
    first.later_answers_ = second.later_answers_ = batch.later_answers_;
    first.later_events_ = second.later_events_ = batch.later_events_;
    first.is_part = second.is_part = true;
    bytes_ -= batch.bytes_;
    const auto after = calls_.erase(std::ranges::find_if(calls_, [&batch](const Call& one) { return &one == &batch; }));
    admit(*calls_.insert(after, std::move(first)));
    admit(*calls_.insert(after, std::move(second)));
}

void CallQueue::admit(Call& call) {
    call.bytes_ = call.request.body.size();
    // An event is there as JSON, as it was sent, and as columns.
    for (const CallEvent& event : call.events)
        call.bytes_ += 3 * event.letter.json.size() + bytes_beside_call;
    bytes_ += call.bytes_;
    if (call.is_over) return;
    if (Call* const before = call.key ? std::exchange(last_of_key_[*call.key], &call) : nullptr) {
        before->next_of_key_ = &call;
    } else {
        ready_[call.number_] = &call;
    }
}

bool CallQueue::is_service_down() const {
    return unavailable_in_a_row_ >= unavailable_in_a_row_max;
}

// While the service fails, the oldest call takes turns with one that has failed least, because the oldest events may be
// at fault. The turns have no period (Thue-Morse), so a rate limit's window cannot always open for the same side.
Call& CallQueue::choose() const {
    const bool is_failing = is_throttled_ || unavailable_in_a_row_ >= 2;
    if (!is_failing || std::popcount(turns_) % 2 == 1) return *ready_.begin()->second;
    return *std::ranges::min_element(ready_, {}, [](const auto& one) { return one.second->failures_; })->second;
}

Call* CallQueue::next(std::int64_t now_us, std::size_t bytes_max) {
    for (; !paused_.empty() && paused_.begin()->first <= now_us; paused_.erase(paused_.begin()))
        ready_[paused_.begin()->second->number_] = paused_.begin()->second;
    while (!ready_.empty()) {
        const bool takes_only_front = is_held_ || bytes_ > bytes_max || is_strictly_ordered();
        Call& call = takes_only_front ? *ready_.begin()->second : choose();
        if (takes_only_front && &call != front()) return nullptr;
        if (shares_answer(call, now_us)) continue;
        if (now_us < next_call_us_ || in_flight_ >= (is_service_down() || is_throttled_ ? 1 : clauses_.concurrency))
            return nullptr;
        ready_.erase(call.number_);
        if (clauses_.cache_ms > 0) shared_.try_emplace(request_identity(call.request));
        if (clauses_.rate > 0) {
            // A caller that wakes a little late does not lower the rate.
            const std::int64_t interval_us = (1000 * clauses_.rate_per_ms + clauses_.rate - 1) / clauses_.rate;
            next_call_us_ =
                std::max(next_call_us_, now_us - std::min<std::int64_t>(interval_us / 2, 1000)) + interval_us;
        }
        in_flight_++;
        call.sent_at_ = ++requests_;
        if (open_.emplace(call.number_, &call).second) call.counts_from_ = requests_;
        call.was_singled_out_ = call.failures_ > 0 && is_singled_out(call);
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

bool CallQueue::is_singled_out(const Call& call) const {
    // Concurrent calls compete for the rest of a rate limit. So more answers are needed if a rate limit is likely.
    const bool is_throttled = call.outcome.kind == CallOutcome::Kind::throttled;
    const std::int64_t racing =
        is_throttled || call.has_met_outage_ ? clauses_.concurrency : clauses_.concurrency * 2 / 5;
    std::int64_t needed = std::clamp(racing, several_answers, many_answers);
    if (call.later_answers_ < needed) return false;
    // Another call that has failed or may yet time out, and that no answers have followed, may be the start of an
    // outage. It may also be the next bad event, so it must not hold this one up for ever. Every batch may contain a
    // bad event, so all such batches together count as one call.
    const std::int64_t answered = call.is_part ? call.later_events_ : call.later_answers_;
    bool has_batch = false;
    for (auto at = open_.rbegin(); at != open_.rend() && needed <= answered; ++at) {
        const Call& other = *at->second;
        if ((other.failures_ == 0 && is_throttled) || other.later_answers_ >= several_answers) continue;
        if (other.events.size() == 1 || !std::exchange(has_batch, true)) needed += many_answers;
    }
    return answered >= needed;
}

// The service has had an outage, so this forgets the evidence against the event, unless that is already strong.
void CallQueue::excuse(Call& call) const {
    if (call.later_answers_ >= many_answers) return;
    call.later_answers_ = call.later_events_ = call.undecided_ = 0;
    call.counts_from_ = requests_;
    call.has_met_outage_ = true;
}

void CallQueue::note_answer(const Call& answered) {
    for (const auto& [number, call] : open_) {
        if (answered.failed_at_ > call->counts_from_) excuse(*call);
        if (number >= answered.number_) continue;
        call->later_answers_++;
        call->later_events_ += std::ssize(answered.events);
    }
    if (unavailable_in_a_row_ < 2) return;
    // The service is back. Those that have waited for it go first, before later events use up a quota.
    std::erase_if(paused_, [this](const auto& one) {
        Call* const call = one.second;
        return call->attempts_ == 0 && !is_held_ && ready_.emplace(call->number_, call).second;
    });
}

// Whether a failing batch may be split, to tell bad events from an outage. Only the oldest batch is split, and only
// until a few single events have failed. Its parts get new ids, so the receiver itself must have rejected it. After a
// timeout, or an error of a gateway or rate limiter, the receiver may have stored it.
bool CallQueue::may_probe(const Call& batch, std::int64_t now_us) const {
    const CallOutcome& last = batch.outcome;
    if (last.kind != CallOutcome::Kind::unavailable || last.status < 400 || last.status >= 502) return false;
    std::int64_t failing = 0;
    for (const auto& [number, older] : open_) {
        if (older == &batch) break;
        if (older->events.size() > 1) return false;
        if (older->failures_ > 0 && older->later_answers_ == 0) failing++;
    }
    return failing < probed_events_max && now_us >= next_probe_us_;
}

// A batch that is out of attempts is split and not given up, so the service need not have singled it out.
bool CallQueue::is_out_of_attempts(const Call& call, std::int64_t now_us) const {
    if (clauses_.attempts == 0) return false;
    if (call.events.size() == 1) return call.attempts_ >= clauses_.attempts;
    return call.attempts_ + (may_probe(call, now_us) ? call.undecided_ : 0) >= (call.is_part ? 1 : clauses_.attempts);
}

void CallQueue::finish(Call& call, CallOutcome outcome, std::int64_t now_us, bool is_last_attempt) {
    using enum CallOutcome::Kind;
    // A service that fails several events and answers none after them is down, whatever its status says.
    const auto is_failing = [&call](const auto& one) {
        return (one.second == &call || one.second->failures_ > 0) && one.second->later_answers_ == 0;
    };
    if (outcome.kind == failed && call.later_answers_ < many_answers &&
        std::ranges::count_if(open_, is_failing) >= several_answers)
        outcome.kind = unavailable;
    const CallOutcome::Kind kind = outcome.kind;
    in_flight_--;
    call.outcome = std::move(outcome);
    share(call, now_us);
    if (kind == answered) note_answer(call);
    if (kind == answered && call.failures_ > 0) next_probe_us_ = now_us + probe_pause_us;
    if (kind == unreachable) excuse(call);
    const bool is_unclear = kind == unavailable || kind == throttled;
    const bool is_own_fault = is_unclear && call.was_singled_out_ && is_singled_out(call);
    if (!is_own_fault) {
        unavailable_in_a_row_ = kind == unavailable || kind == unreachable ? unavailable_in_a_row_ + 1 : 0;
        is_throttled_ = kind == throttled;
    }
    if (kind == answered) return end(call);

    if (call.failures_++ == 0) call.failed_since_us = now_us;
    if (is_unclear || kind == unreachable) call.failed_at_ = call.sent_at_;
    if (is_unclear) call.undecided_++;
    if (is_own_fault) call.attempts_ += std::exchange(call.undecided_, 0);
    if (kind == failed) call.attempts_++;
    const std::int64_t until_us = now_us + pause_us(call);
    if (is_service_down()) next_call_us_ = std::max(next_call_us_, now_us + call_pause_us_min);
    if (is_unclear && !is_own_fault) turns_++;
    if (kind == throttled && !is_own_fault) next_call_us_ = std::max(next_call_us_, until_us);
    if (kind == refused || kind == doubtful || is_last_attempt || is_out_of_attempts(call, now_us)) return end(call);
    paused_.emplace(until_us, &call);
}

std::int64_t CallQueue::pause_us(const Call& call) const {
    if (call.outcome.retry_after_ms > 0) return 1000 * call.outcome.retry_after_ms;
    return std::min(call_pause_us_min << std::min<std::int64_t>(call.failures_ - 1, 10),
                    is_strictly_ordered() ? ordered_pause_us_max : call_pause_us_max);
}

void CallQueue::end(Call& call) {
    open_.erase(call.number_);
    call.is_over = true;
    call.bytes_ += call.outcome.text.size();
    bytes_ += call.outcome.text.size();
    if (call.is_answered() || !stops_on_error_) release_key(call);
}

void CallQueue::release_key(Call& call) {
    if (Call* const after = std::exchange(call.next_of_key_, nullptr)) ready_[after->number_] = after;
    const auto last = call.key ? last_of_key_.find(*call.key) : last_of_key_.end();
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
    paused_.emplace(now_us + pause_us(call), &call);
}

}  // namespace weir::connect
