// The messages of PostgreSQL's protocol 3.0 (its manual, chapter "Frontend/Backend Protocol"). Integers are big-endian.
//
//   the first of a connection   length:4 | code:4 | body       a length counts itself
//   all others                  type:1 | length:4 | body
#pragma once

#include "postgres/command.h"
#include "postgres/problem.h"
#include "postgres/values.h"

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::postgres {

inline constexpr std::size_t login_bytes_max = 10'000, message_bytes_max = 16 << 20;

// The size of the first message of `bytes`; 0: it is not whole yet. Errors: its length is impossible or too large.
Checked<std::size_t> message_size(std::string_view bytes, bool has_type, std::size_t bytes_max);

struct Startup {
    enum class Kind : std::uint8_t { session, tls, gss, cancel } kind = Kind::session;
    std::uint16_t minor_version = 0;
    std::vector<std::pair<std::string, std::string>> parameters = {};
    std::int32_t pid = 0, secret = 0;  // of the session whose statement is to be cancelled
};
Checked<Startup> parse_startup(std::string_view bytes);

// Borrows the bytes that it was parsed from.
struct Message {
    char type = 0;
    char target = 0;                  // of Describe and Close: 'S' for a statement, 'P' for a portal
    std::string_view statement = {};  // a name
    std::string_view portal = {};
    std::string_view text = {};  // SQL, a password, or why the client gives up a COPY
    std::vector<pgsql::Type> types = {};
    std::vector<std::optional<std::string_view>> values = {};
    std::vector<bool> binary_values = {}, binary_columns = {};  // none: all are text; one: it stands for all
    std::int32_t rows_max = 0;                                  // 0: all
};
Checked<Message> parse_message(std::string_view bytes);  // one whole message

inline bool is_binary(const std::vector<bool>& formats, std::size_t index) {
    return !formats.empty() && formats[formats.size() == 1 ? 0 : index];
}

// Past the end it yields zeros and empty texts, and ok() turns false.
class Reader {
  public:
    explicit Reader(std::string_view bytes) : rest_(bytes) {}
    bool ok() const { return ok_; }
    bool at_end() const { return rest_.empty(); }
    std::size_t left() const { return rest_.size(); }
    std::string_view take(std::size_t size);
    std::int64_t integer(std::size_t size);  // signed, of 1 to 8 bytes
    std::size_t count() { return static_cast<std::uint16_t>(integer(2)); }
    std::string_view text();                  // ends with a zero
    std::optional<std::string_view> value();  // begins with its length; -1: NULL

  private:
    std::string_view rest_;
    bool ok_ = true;
};

void put16(std::string& out, std::int64_t value);
void put32(std::string& out, std::int64_t value);
void put64(std::string& out, std::int64_t value);
// Writes the number of the bytes after it, plus `more`, over the four bytes at `at`.
void set_length(std::string& out, std::size_t at, std::size_t more = 0);
// Zeros and bytes that are not UTF-8 become U+FFFD.
void put_utf8(std::string& out, std::string_view text);

void put_message(std::string& out, char type, std::string_view body = {});
void put_texts(std::string& out, char type, std::initializer_list<std::string_view> texts);
// `severity`: FATAL, ERROR, WARNING or NOTICE. The problem's position counts characters from 0.
void put_problem(std::string& out, std::string_view severity, const Problem& problem);
void put_columns(std::string& out, std::span<const pgsql::Column> columns, const std::vector<bool>& binary);

// Rows as DataRow, or as the CopyData of COPY TO. Borrows what it is made of.
struct RowWriter {
    std::span<const pgsql::Column> columns;
    const std::vector<bool>& binary;
    const std::optional<CopyOptions>& copy;
    TextStyle style;

    void begin_copy(std::string& out) const;
    // Errors: a value does not fit its column's type. Nothing is appended then.
    Checked<> put_row(std::string& out, std::span<const store::Value> values, bool is_first) const;
    void end_copy(std::string& out, bool is_empty) const;
};

}  // namespace weir::postgres
