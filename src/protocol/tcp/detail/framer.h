// Cuts the bytes of one connection into events, and writes them as NDJSON. The result does not depend on how the bytes
// are split into reads.
//
//   lines    each line stays as it is, so that lines in and lines out can be counted alike
//   syslog   "LENGTH <PRI>..." (octet counting), or up to a line feed or NUL (RFC 6587). The first message with a
//            priority decides. After a delimited one, no number is a length any more: a line of a stack trace could
//            otherwise swallow the messages behind it. A connection that counts may still send a stray line.
#pragma once

#include "base/limits.h"
#include "tcp/detail/syslog.h"
#include "tcp/listener.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::tcp {

// Longer lines are cut here, and then rejected as too large: the limit, a carriage return, and one byte more.
inline constexpr std::size_t line_bytes_max = limits::event_bytes_max + 2;
// Longer messages are cut and marked. As JSON, a message grows at most sixfold.
inline constexpr std::size_t syslog_bytes_max = limits::mib;
static_assert(7 * syslog_bytes_max < limits::event_bytes_max);

class Framer {
  public:
    explicit Framer(Format format) : format_(format) {}

    // Appends only complete lines to `out`. At most 1 MiB at once.
    void put(std::string_view bytes, const Arrival& arrival, std::string& out);
    // At the end of the connection. `is_cut`: the sender did not close it. An unfinished line is then dropped, because
    // its sender will repeat it; an unfinished syslog message is kept and marked.
    void finish(bool is_cut, const Arrival& arrival, std::string& out);

    std::size_t unfinished_bytes() const { return unfinished_.size(); }
    std::size_t memory_bytes() const { return unfinished_.capacity(); }

  private:
    enum class Framing : std::uint8_t { undecided, delimited, counted };

    void put_lines(std::string_view bytes, record::TextEncoding encoding, std::string& out);
    void put_syslog(std::string_view bytes, const Arrival& arrival, std::string& out);
    bool decide(char next);  // true: it has used `next`
    void keep(std::string_view bytes, std::size_t bytes_max);
    void reset();

    const Format format_;
    std::string unfinished_;
    bool is_truncated_ = false;
    Framing framing_ = Framing::undecided;  // of the unfinished message
    Framing of_connection_ = Framing::undecided;
    std::size_t left_ = 0;  // of a counted message
};

}  // namespace weir::tcp
