#include "obs/log_writer.h"

#include "base/limits.h"
#include "obs/log.h"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <mutex>
#include <pthread.h>
#include <string>
#include <utility>

namespace weir::obs {
namespace {

constexpr std::chrono::milliseconds log_wait_max{500};

struct LogBacklog {
    std::condition_variable changed;
    std::string text;
    std::uint64_t added = 0, written = 0, dropped = 0;  // lines
    bool is_blocked = false;  // a wait has timed out, so no caller waits until `text` is written
    bool is_closed = false;
};

// The mutex guards the pointer and the backlog. Callers share the backlog, because they can wake after the writer ends.
std::mutex backlog_mutex;
std::shared_ptr<LogBacklog> log_backlog;  // null: there is no LogWriter
thread_local bool is_log_writer = false;  // the writer must not wait for its own lines

// One call holds the stream's lock, so lines of two threads do not mix. If it fails, there is nobody left to tell.
void write_stderr(std::string_view text) {
    (void)std::fwrite(text.data(), 1, text.size(), stderr);
}

void write_backlog() {
    pthread_setname_np(pthread_self(), "weir-log");
    is_log_writer = true;
    std::unique_lock lock(backlog_mutex);
    LogBacklog& backlog = *log_backlog;
    for (;;) {
        backlog.changed.wait(lock, [&backlog] { return backlog.is_closed || !backlog.text.empty(); });
        if (backlog.text.empty()) break;
        const std::string text = std::exchange(backlog.text, {});
        const std::uint64_t added = backlog.added, dropped = std::exchange(backlog.dropped, 0);
        lock.unlock();
        write_stderr(text);
        if (dropped > 0) log(Level::error, "log_lines_dropped", {{"count", std::to_string(dropped)}});
        lock.lock();
        backlog.written = added;
        if (backlog.text.empty()) backlog.is_blocked = false;
        backlog.changed.notify_all();
    }
    log_backlog.reset();
}

}  // namespace

LogWriter::LogWriter() {
    const std::lock_guard lock(backlog_mutex);
    log_backlog = std::make_shared<LogBacklog>();
    thread_ = std::jthread(write_backlog);
}

LogWriter::~LogWriter() {
    const std::lock_guard lock(backlog_mutex);
    log_backlog->is_closed = true;
    log_backlog->changed.notify_all();
}

void write_log_line(std::string_view line) {
    std::unique_lock lock(backlog_mutex);
    const std::shared_ptr<LogBacklog> backlog = is_log_writer ? nullptr : log_backlog;
    if (backlog == nullptr) {
        lock.unlock();
        write_stderr(line);
    } else if (backlog->text.size() >= limits::mib) {
        ++backlog->dropped;
    } else {
        backlog->text += line;
        const std::uint64_t own = ++backlog->added;
        backlog->changed.notify_all();
        const auto may_go_on = [&] { return backlog->is_blocked || backlog->written >= own; };
        if (!backlog->changed.wait_for(lock, log_wait_max, may_go_on)) backlog->is_blocked = true;
    }
}

}  // namespace weir::obs
