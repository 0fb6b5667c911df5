// Keeps a server working while its log blocks, as a file on a hung disk does.
#pragma once

#include <string_view>
#include <thread>

namespace weir::obs {

// While a LogWriter exists, its thread weir-log writes all log lines. A process has at most one. A forked child lacks
// the thread, so it must not log before exec.
class LogWriter {
  public:
    LogWriter();
    ~LogWriter();  // waits until all lines are written

  private:
    std::jthread thread_;
};

// Returns when stderr has the line, so that a crash loses none. With a LogWriter it waits half a second at most, and
// after such a wait not at all, until the writer has caught up. Lines beyond 1 MiB are dropped and counted. Any thread.
void write_log_line(std::string_view line);

}  // namespace weir::obs
