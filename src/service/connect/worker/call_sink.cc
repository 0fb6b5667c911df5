// The loop of a sink with RETURNING INTO. It reads ahead, calls the service from a pool of threads, and stores answers.
//
// One entry has some answers, the position after their events, and the removal of the dead letters that they end. So an
// event has one answer or one dead letter, however often it was called.
#include "base/limits.h"
#include "base/utf8.h"
#include "connect/detail/calls.h"
#include "connect/worker/call_queue.h"
#include "connect/worker/dead_letters.h"
#include "os/inbox.h"
#include "os/task_pool.h"
#include "record/batch.h"
#include "sql/tokens.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

constexpr std::size_t calls_ahead_max = 10'000, calls_per_read = 500;
constexpr std::size_t calls_bytes_min = 4 * limits::mib, calls_bytes_max = 64 * limits::mib;
constexpr std::size_t stored_bytes_max = 4 * limits::mib;  // in one entry, unless one answer has more
constexpr std::int64_t call_round_us = 50'000;             // between two entries, and two looks for new events
constexpr std::int64_t shown_trouble_us = 2'000'000;       // a shorter one does not change the state
constexpr std::int64_t shown_lag_ms = 10'000, calls_idle_wait_ms = 2'000;

class CallSink {
  public:
    explicit CallSink(Job& job)
        : job_(job),
          progress_(job.progress),
          clauses_(job.definition.said.call),
          letters_(job, sink_),
          queue_(clauses_, job.definition.said.stops_on_error),
          pool_("weir-call", {.threads = static_cast<std::size_t>(clauses_.concurrency), .starts_on_demand = true}) {
        const int timeout_s = static_cast<int>((clauses_.timeout_ms + 999) / 1000);
        while (senders_.size() < pool_.count())
            senders_.push_back(std::make_unique<connection::WebhookSender>(job.connection, nullptr, timeout_s));
    }

    ~CallSink() {
        for (const auto& sender : senders_)
            sender->cancel();
    }

    Error run() {
        TRY(begin());
        for (std::int64_t next_round_us = 0; true;) {
            const std::int64_t now_us = job_.clock.monotonic_us();
            for (auto& [call, outcome] : finished_.drain())
                finish(*call, std::move(outcome), now_us);
            start_calls(now_us);
            if (now_us >= next_round_us) {
                TRY(store_answers(now_us));
                TRY(read_ahead());
                TRY(report(now_us));
                // The question also shows the server that this process is alive.
                TRY(job_.wait(queue_.size() == 0 && rows_.is_last ? calls_idle_wait_ms : 0));
                next_round_us = queue_.size() == 0 ? 0 : now_us + call_round_us;
                continue;
            }
            finished_.wait_for(std::chrono::microseconds(std::min(next_round_us, queue_.next_due_us(now_us)) - now_us));
        }
    }

  private:
    Status begin() {
        // The connection may have changed since CREATE SINK.
        if (const Status fits = check_placeholders(job_.connection, clauses_); !fits)
            return Error{Errc::unsupported, fits.error().detail};
        sql::CallClauses clauses = clauses_;
        reader_ = TRY(open_stream_reader(job_, {.reads_columns = !request_columns(clauses).empty()}));
        if (!progress_.start) {
            progress_.start = progress_.position = TRY(reader_->start());
            TRY(job_.save_progress());
        }
        sink_.relation = reader_->relation();
        sink_.origin = job_.definition.origin();
        sink_.epoch = job_.definition.epoch;
        read_ = progress_.position;
        TRY(letters_.load());
        return reader_->seek(progress_.position);
    }

    Status read_ahead() {
        allowed_bytes_ = std::clamp(TRY(job_.hold(queue_.bytes())), calls_bytes_min, calls_bytes_max);
        // Half of the memory stays free for answers.
        while (queue_.size() < calls_ahead_max && (queue_.size() == 0 || queue_.bytes() < allowed_bytes_ / 2)) {
            if (TRY(add_next_letter())) continue;
            TRY(reader_->read(calls_per_read, calls_bytes_min / 16, rows_));
            for (std::size_t at = 0; at < rows_.rows.size(); at++)
                TRY(add(rows_.rows[at], reader_->cursor_after(at), rows_.passed[at]));
            read_ = rows_.end;
            if (rows_.is_last) break;
        }
        return {};
    }

    // Returns false once all dead letters that were to be sent again are in the queue.
    Result<bool> add_next_letter() {
        const auto next = letters_.by_number().upper_bound(last_resent_);
        if (next == letters_.by_number().end() || next->first > job_.definition.resend_until) return false;
        last_resent_ = next->first;
        const DeadLetter& letter = next->second;
        if (letter.epoch == sink_.epoch && letter.passed > progress_.position.passed) return true;  // it is read again
        Rows one;
        TRY(add(row_of(letter, one), "", letter.epoch == sink_.epoch ? letter.passed : 0));
        return true;
    }

    const target::Row& row_of(const DeadLetter& event, Rows& one) const {
        letters_.add_row(event, one);
        if (!event.values.empty()) one.point_rows_at_cells();
        return one.rows[0];
    }

    Status add(const target::Row& row, std::string cursor, std::int64_t passed) {
        Result<connection::WebhookMessage> request = request_for(clauses_, sink_.relation, row);
        if (!request && request.error().code == Errc::unsupported) return request.error();
        DeadLetter event = letters_.letter_of(row);
        event.passed = passed;
        if (request) {
            const std::string id = concat(event.origin, '-', sink_.epoch, '-', row.partition, '-', row.offset);
            request.value().id = id;
            request.value().headers = {{"Idempotency-Key", id}, {"weir-sink", job_.definition.said.name}};
        }
        queue_.add(std::move(event), std::move(request), std::move(cursor), row.arrived_ms);
        return {};
    }

    void start_calls(std::int64_t now_us) {
        // A thread reads only the request, which never changes.
        while (Call* const call = queue_.next(now_us, allowed_bytes_)) {
            pool_.post([this, call] {
                connection::WebhookSender& sender = *senders_[os::TaskPool::thread_index()];
                finished_.post({call, make_call(sender, call->request, clauses_.timeout_ms)});
            });
        }
    }

    void finish(Call& call, CallOutcome outcome, std::int64_t now_us) {
        using enum CallOutcome::Kind;
        if (outcome.kind == answered && call.event.json.size() + outcome.text.size() + 100 > limits::event_bytes_max)
            outcome = {refused, "the event and its answer together are larger than an event may be"};
        if (outcome.kind != answered && outcome.kind != refused) progress_.retries++;
        queue_.finish(call, std::move(outcome), now_us, is_told_to_skip() && &call == queue_.front());
    }

    bool is_told_to_skip() const { return job_.definition.skip_revision > progress_.skip_revision; }

    // Takes the calls that are over off the front of the queue.
    Status store_answers(std::int64_t now_us) {
        Progress after = progress_;
        std::map<std::int32_t, record::BatchBuilder> batches;
        bool was_held = false;
        for (std::size_t bytes = 0; bytes < stored_bytes_max && queue_.size() > 0 && queue_.front()->is_over;) {
            const Call& call = *queue_.front();
            Rows one;
            const target::Row& row = row_of(call.event, one);
            if (call.is_answered()) {
                const std::string event = answer_event(call.event, call.outcome);
                batches[row.partition].add(row.time_ms, row.key, event);
                bytes += event.size();
                letters_.settle(one.rows);
                was_held |= queue_.is_held();
                after.position.written++;
                after.refused_in_a_row = 0;
            } else if (!TRY(keep_letter(call, row, after))) {
                queue_.hold_at_front(now_us);
                break;
            }
            after.skip_revision = job_.definition.skip_revision;
            if (!call.cursor.empty()) {
                after.position.cursor = call.cursor;
                after.position.passed = call.event.passed;
            }
            queue_.pop();
            if (was_held) break;
        }
        if (queue_.size() == 0) {  // past the gaps behind the last event
            after.position.cursor = read_.cursor;
            after.position.passed = read_.passed;
        }
        std::vector<std::string> texts;
        for (auto& [partition, batch] : batches)
            texts.insert(texts.end(), {concat(partition), std::string(batch.finish(0, 0))});
        TRY(job_.store_answers(std::move(after), letters_.take_settled(), std::move(texts)));
        // The calls behind it have probably failed for the same reason. A new run makes them again, in their order.
        return was_held ? Error{Errc::recovering, "the service answers again"} : Status();
    }

    // Returns false, and notes why, if the sink has to wait at this event.
    Result<bool> keep_letter(const Call& call, const target::Row& row, Progress& after) {
        const bool is_repeat = call.cursor.empty(), skips = job_.definition.skip_revision > after.skip_revision;
        waits_because_ = job_.definition.said.stops_on_error              ? "it has ON ERROR STOP"
                         : after.refused_in_a_row >= refused_in_a_row_max ? "the 100 events before have failed too"
                                                                          : "";
        if (!waits_because_.empty() && !is_repeat && !skips) {
            append_all(waits_because_, ". Correct the service, or make the event a dead letter: RESUME SINK ",
                       sql::quoted_if_needed(job_.definition.said.name), " SKIP");
            return false;
        }
        const Status kept = letters_.keep(row, call.outcome.text, call.event.passed);
        if (!kept && kept.error().code != Errc::too_large) return kept.error();
        if (!kept) {
            waits_because_ = kept.error().detail;
            return false;
        }
        TRY(job_.refuse({0, row.partition, row.offset, std::string(row.key.value_or("")), call.outcome.text}));
        if (!is_repeat) after.position.refused++;
        if (!is_repeat) after.refused_in_a_row = skips ? 0 : after.refused_in_a_row + 1;
        return true;
    }

    // The oldest call decides the state, because no answer is stored before its own.
    Status report(std::int64_t now_us) {
        const Call* const oldest = queue_.front();
        const bool is_failing = oldest != nullptr && !oldest->is_answered() && oldest->failed_since_us != 0;
        // What an earlier run has reported stands until this one has an outcome.
        if (oldest == nullptr || progress_.position != reported_) job_.mark_healthy();
        reported_ = progress_.position;
        if (queue_.is_held() || (is_failing && now_us - oldest->failed_since_us > shown_trouble_us)) {
            progress_.state = ConnectorState::retrying;
            progress_.error = job_.shown(concat(cut_utf8(oldest->outcome.text, 500), ". The sink waits at partition ",
                                                oldest->event.partition, ", offset ", oldest->event.offset,
                                                queue_.is_held() ? ", because " + waits_because_ : ""));
        }
        if (oldest != nullptr && !oldest->cursor.empty() && job_.clock.wall_ms() - oldest->arrived_ms > shown_lag_ms)
            progress_.stalled_since_ms = oldest->arrived_ms;
        return job_.report();
    }

    Job& job_;
    Progress& progress_;
    const sql::CallClauses& clauses_;
    std::unique_ptr<RowReader> reader_;
    target::Sink sink_;  // what DeadLetters needs of it
    DeadLetters letters_;
    Rows rows_;
    target::Position read_, reported_ = progress_.position;
    std::int64_t last_resent_ = 0;
    std::size_t allowed_bytes_ = calls_bytes_min;
    std::string waits_because_;
    CallQueue queue_;
    os::Inbox<std::pair<Call*, CallOutcome>> finished_{SIZE_MAX};      // CONCURRENCY bounds it
    std::vector<std::unique_ptr<connection::WebhookSender>> senders_;  // one for each thread
    os::TaskPool pool_;                                                // the last member, so that it stops first
};

}  // namespace

Error run_call_sink(Job& job) {
    return CallSink(job).run();
}

}  // namespace weir::connect
