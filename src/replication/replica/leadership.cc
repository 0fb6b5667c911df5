#include "replica/leadership.h"

#include <utility>
#include <variant>

namespace weir::replica {

Leadership::Leadership(AdmissionOptions options, Clock& clock, Outputs outputs)
    : options_(std::move(options)), clock_(clock), outputs_(std::move(outputs)) {
    if (!options_.board) options_.board = std::make_shared<AdmissionBoard>(clock);
}

void Leadership::on_message(AdmissionMessage&& message) {
    if (const auto* leading = std::get_if<message::Leading>(&message)) {
        if (term_) term_->resign();
        term_ = std::make_unique<Admission>(options_, clock_, outputs_.admission);
        leadership_id_ = leading->leadership_id;
        outputs_.recover(LogIndex(leading->next_index.value - 1), leadership_id_);
        term_->on_message(std::move(message));
        if (stopping_) term_->on_message(message::Stop{});
        return;
    }
    if (std::holds_alternative<message::Resigned>(message)) {
        if (term_) term_->resign();
        term_.reset();
        return;
    }
    if (const auto* recovered = std::get_if<message::Recovered>(&message);
        recovered && recovered->leadership_id != leadership_id_)
        return;
    if (const auto* disk = std::get_if<message::DiskState>(&message)) options_.board->disk_full = disk->full;
    stopping_ = stopping_ || std::holds_alternative<message::Stop>(message);
    if (term_) return term_->on_message(std::move(message));
    const Error not_leader{Errc::not_leader, "this node is not the leader; nothing was stored"};
    if (auto* request = std::get_if<IngestRequest>(&message)) request->done(outcome_of(options_.shard, not_leader));
    if (auto* control = std::get_if<message::Control>(&message)) control->applied(LogIndex(0), not_leader);
}

}  // namespace weir::replica
