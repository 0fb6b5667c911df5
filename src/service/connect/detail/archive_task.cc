#include "connect/detail/archive_task.h"

#include "obs/log.h"
#include "os/clock.h"
#include "os/thread.h"

#include <chrono>
#include <future>
#include <memory>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::chrono::milliseconds copy_look_every{100};

Result<std::string> ask_own_shard(const ArchiveParts& parts, const ArchiveProcess& process,
                                  const shard::CopyRequest& request) {
    for (;; os::Bell().wait_for(copy_look_every)) {  // until the copy is ready, or the task is cancelled
        if (parts.shard.disk_full())
            return Error{Errc::disk_full,
                         "the disk is full, and a base would keep files from being deleted: free space"};
        const auto promise = std::make_shared<std::promise<Result<std::string>>>();
        auto future = promise->get_future();
        parts.shard.ask_for_copy(request.encode(),
                                 [promise](Result<std::string> answer) { promise->set_value(std::move(answer)); });
        do {
            if (process.options().gives_up()) return Error{Errc::cancelled, "the base was cancelled"};
        } while (future.wait_for(copy_look_every) != std::future_status::ready);
        Result<std::string> answer = future.get();
        if (answer || answer.error().code != Errc::building) return answer;
    }
}

Status upload_copy(const ArchiveParts& parts, archive::BaseHead head, ArchiveProcess& process,
                   const std::string& name) {
    using Step = shard::CopyRequest::Kind;
    const std::string opened = TRY(ask_own_shard(parts, process, {Step::open, name, parts.shard.committed()}));
    archive::Base base{std::move(head), TRY(shard::CopyManifest::decode(opened))};
    base.manifest.shard = parts.shard.id();
    base.manifest.home_id = parts.home_id();
    base.head.index = base.manifest.point.index;
    base.head.time_ms = base.manifest.point.append_time_ms;
    base.head.bytes = base.manifest.bytes();
    base.head.history = parts.shard.history();
    const std::vector<std::uint32_t> needed = TRY(process.begin_base(base));
    for (const std::uint32_t file : needed) {
        for (std::uint64_t at = 0; at < base.manifest.files.at(file).bytes; at += shard::copy_piece_bytes)
            TRY(process.put_piece(file, TRY(ask_own_shard(parts, process, {Step::read, name, {}, file, at}))));
    }
    TRY(process.end_base());
    obs::log(obs::Level::info, "archive_base_uploaded",
             {{"index", std::to_string(base.head.index.value)}, {"bytes", std::to_string(base.head.bytes)}});
    return {};
}

}  // namespace

ArchiveTask::ArchiveTask(ArchiveProcess::Options options, Work work, os::Bell& done) {
    options.gives_up = [this] { return is_cancelled_.load(); };
    options.on_retry = nullptr;
    thread_ = os::start_thread("weir-base", [this, started = std::move(options), job = std::move(work), &done] {
        const auto process = ArchiveProcess::start(started);
        outcome_ = process ? job(*process.value()) : process.error();
        has_ended_ = true;
        done.ring();
    });
}

Status upload_base(const ArchiveParts& parts, archive::BaseHead head, ArchiveProcess& process) {
    const std::string name = concat("archive ", os::random_u64());
    Status uploaded = upload_copy(parts, std::move(head), process, name);
    // The copy's links hold disk space, so it does not wait for another attempt.
    parts.shard.ask_for_copy(shard::CopyRequest{shard::CopyRequest::Kind::close, name}.encode(),
                             [](const Result<std::string>&) {});
    return uploaded;
}

}  // namespace weir::connect
