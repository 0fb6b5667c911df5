#include "archive/log_walk.h"

#include "record/fingerprint.h"

namespace weir::archive {

Status LogWalk::check_joins(const LogHead& head) const {
    if (head.first.value <= last_.value + 1) return {};
    const std::string entries = concat("the entries ", last_.value + 1, " to ", head.first.value - 1);
    if (head.gap_before == head.first && head.gap_after <= last_)
        return make_error(Errc::not_found, "the log has a gap, because ", entries, " were never uploaded");
    return make_error(Errc::corrupt, "an object of the log is missing, with ", entries, " or some of them");
}

void LogWalk::skip_to(LogIndex after) {
    if (after <= last_) return;
    last_ = after;
    hashes_.clear();
}

Status LogWalk::add(const LogName& name, const LogObject& object,
                    const std::function<Result<bool>(const LogEntry&)>& take) {
    if (std::exchange(history_, object.head.history).differs_from(object.head.history))
        return make_error(Errc::corrupt, name.path, " does not continue the object before it",
                          ": two copies of a data directory have written to this history");
    while (!hashes_.empty() && last_.value + 1 - hashes_.size() < name.first.value)
        hashes_.pop_front();
    return object.for_each([&](const LogEntry& entry) -> Status {
        const std::uint64_t hash = record::fingerprint({}, entry.stored).hi;
        if (entry.index <= last_) {
            const std::uint64_t back = last_.value - entry.index.value;
            if (back >= hashes_.size() || hashes_[hashes_.size() - 1 - back] == hash) return {};
            return make_error(Errc::corrupt, name.path, " and another object differ in entry ", entry.index.value,
                              ": two copies of a data directory have written to this history");
        }
        has_stopped_ = has_stopped_ || !TRY(take(entry));
        if (has_stopped_) return {};
        last_ = entry.index;
        hashes_.push_back(hash);
        return {};
    });
}

}  // namespace weir::archive
