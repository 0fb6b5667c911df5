#include "intake/budget.h"

namespace weir::intake {

bool Budget::hold_body(Lease& body, std::size_t bytes) {
    body.resize(bytes);
    const std::size_t all = ledger_.bytes(Account::bodies);
    // When memory is tight, bodies that are larger than one event come one at a time.
    if (bytes > one_event_bytes_max && all - bytes > one_event_bytes_max && free_memory_.is_tight()) return false;
    if (all <= std::min(limits_.body_bytes_max, limits::body_bytes_max)) return true;
    const std::size_t others = ledger_.bytes(Account::buffers) + ledger_.bytes(Account::sessions) +
                               ledger_.bytes(Account::unsent) + catalog_.home().backlog_bytes();
    return all <= body_budget(limits_.body_bytes_max, catalog_.snapshot()->streams.size(), others);
}

bool Budget::hold_buffers(Lease& buffers, std::size_t bytes) {
    buffers.resize(bytes - std::min(bytes, buffer_bytes_free));
    return buffers.bytes() == 0 || ledger_.bytes(Account::buffers) <= buffer_bytes_max;
}

bool Budget::may_queue_answer(std::size_t bytes) {
    const std::size_t queued = ledger_.bytes(Account::answers), most = limits_.answer_bytes_max;
    if (bytes <= answer_bytes_free || queued == 0) return true;
    return bytes <= (most - std::min(most, queued)) / 2 && free_memory_.allows(queued + bytes, most);
}

}  // namespace weir::intake
