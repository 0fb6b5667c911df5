#include "connect/worker/calls/webhook_batches.h"

#include <iterator>
#include <utility>

namespace weir::connect {

WebhookBatches::WebhookBatches(Job& job)
    : job_(job), bounds_(job.progress.later_bounds.begin(), job.progress.later_bounds.end()) {
    bounds_.insert(job.progress.until);
}

Status WebhookBatches::read(RowReader& reader, std::int64_t from, Rows& out) const {
    const adapters::Traits traits = job_.definition.traits(job_.connection.kind);
    const auto logged = bounds_.upper_bound(from);
    if (logged == bounds_.end()) return reader.read(traits.rows_max, traits.bytes_max, out);
    reader.stop_at(*logged);
    return reader.read(traits.rows_max, SIZE_MAX, out);
}

Call WebhookBatches::batch(std::int64_t from, std::vector<CallEvent> events) {
    const std::int64_t until = events.back().letter.passed;
    bounds_.insert({from, until});
    has_new_bounds_ = true;
    Call call = call_of(concat(from, '-', until), std::move(events));
    call.from = from;
    return call;
}

Status WebhookBatches::log_bounds() {
    Progress& progress = job_.progress;
    bounds_.erase(bounds_.begin(), bounds_.upper_bound(progress.position.passed));
    if (!std::exchange(has_new_bounds_, false) || bounds_.empty()) return {};
    progress.until = *bounds_.begin();
    progress.later_bounds.assign(std::next(bounds_.begin()), bounds_.end());
    return job_.save_progress();
}

// The id leaves out the gaps around the event, so it needs nothing in the log.
Call WebhookBatches::single(CallEvent event) const {
    const std::int64_t until = event.letter.passed;
    return call_of(concat(until - 1, '-', until), {std::move(event)});
}

Call WebhookBatches::resent(CallEvent event, std::int64_t letter) const {
    return call_of(concat("resent-", letter - 1, '-', letter), {std::move(event)});
}

Call WebhookBatches::call_of(const std::string& range, std::vector<CallEvent> events) const {
    const Definition& sink = job_.definition;
    Call call;
    call.request = {concat(sink.origin(), '-', sink.epoch, '-', range), "[", {{"weir-sink", sink.said.name}}};
    if (job_.connection.batches) {
        for (const CallEvent& event : events)
            call.request.body.append(event.letter.json) += ',';
        call.request.body.back() = ']';
    } else {
        call.request.body = events[0].letter.json;
        call.key = events[0].letter.key;
    }
    call.events = std::move(events);
    return call;
}

}  // namespace weir::connect
