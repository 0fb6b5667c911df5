// Who admits while this node leads, and nobody while it does not. An Admission is one term's; this makes it when the
// raft loop says that a leadership begins, has apply tell it what the log holds, and drops it when the leadership ends.
// Requests that come while another node leads are told so at once. A state machine without threads (see admission.h).
// Owner: the admission thread.
#pragma once

#include "base/clock.h"
#include "replica/admission.h"

#include <cstdint>
#include <functional>
#include <memory>

namespace weir::replica {

class Leadership {
  public:
    struct Outputs {
        Admission::Outputs admission;
        // To apply: once everything up to `after` is applied, a message::Recovered of this leadership.
        std::function<void(LogIndex after, std::uint64_t leadership_id)> recover;
    };
    Leadership(AdmissionOptions options, Clock& clock, Outputs outputs);

    void on_message(AdmissionMessage&& message);
    std::int64_t step() { return term_ ? term_->step() : idle_us; }  // as Admission::step()

    const AdmissionBoard& board() const { return *options_.board; }
    void others_applied(LogIndex index) { options_.board->others_applied = index.value; }  // any thread
    void hold(bool is_held) { options_.board->is_held = is_held; }                         // any thread
    bool ready() const { return board().ready; }
    bool idle() const { return board().idle; }
    bool has_backlog() const { return term_ && term_->has_backlog(); }

  private:
    static constexpr std::int64_t idle_us = 1'000'000;

    AdmissionOptions options_;
    Clock& clock_;
    Outputs outputs_;
    std::unique_ptr<Admission> term_;  // null: another node leads, or none
    std::uint64_t leadership_id_ = 0;
    bool stopping_ = false;
};

}  // namespace weir::replica
