#include "connect/detail/archive_folder_check.h"

#include "definitions/archive_objects.h"
#include "obs/log.h"

#include <algorithm>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::int64_t folder_check_every_us = 60'000'000;

}  // namespace

void ArchiveFolderCheck::step(LogIndex uploaded) {
    if (const Status* outcome = task_ ? task_->outcome() : nullptr) {
        const bool had_warning = !std::exchange(warning_, {}).empty();
        if (!*outcome)
            warning_ = concat("the archive's folder must be the same network folder on all nodes, but ",
                              outcome->error().detail);
        if (!*outcome && !had_warning) obs::log(obs::Level::warning, "archive_not_shared", {{"why", warning_}});
        task_.reset();
    }
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (task_ || now_us < check_at_us_) return;
    const auto history = apply::archive_history(*parts_.catalog.snapshot()->objects);
    if (!history) return;
    check_at_us_ = now_us + folder_check_every_us;
    const Result<connection::Connection> to = parts_.connection();
    if (!to || to.value().kind != connection::Kind::folder) return reset();
    const auto work = [expected = std::exchange(expected_, uploaded),
                       now_ms = parts_.clock.wall_ms()](ArchiveProcess& process) -> Status {
        const archive::End end = TRY(process.find_end(now_ms));
        if (end.base.index.value != 0 && std::max(end.log.last, end.base.index) >= expected) return {};
        return Error{Errc::not_found, "this node's folder lacks what the leader has uploaded"};
    };
    task_ = std::make_unique<ArchiveTask>(ArchiveProcess::Options{to.value(), history->id, uploaded_bytes_, {}}, work,
                                          bell_);
}

void ArchiveFolderCheck::reset() {
    task_.reset();
    expected_ = {};
    warning_.clear();
}

}  // namespace weir::connect
