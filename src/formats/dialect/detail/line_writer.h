// Builds the NDJSON of a record::Translated, one event after the other, within a limit. Owner: one thread.
#pragma once

#include "base/result.h"
#include "record/translated.h"

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

namespace weir::dialect {

class LineWriter {
  public:
    LineWriter(std::size_t bytes_max, std::size_t bytes_expected);

    // Once this is true, the text is lost and finish() fails. So callers need to ask only once an event.
    bool is_full() const { return is_full_; }
    std::size_t bytes() const { return size_ + originals_.size(); }
    std::uint32_t lines() const { return lines_; }
    std::string_view line() const { return {text_.data() + line_begin_, size_ - line_begin_}; }  // so far

    void put(char c) { *extend(1) = c; }
    void raw(std::string_view json) {
        if (!json.empty()) std::memcpy(extend(json.size()), json.data(), json.size());
    }
    void comma() {  // unless an object or an array has just begun
        if (size_ == 0 || (text_[size_ - 1] != '{' && text_[size_ - 1] != '[')) put(',');
    }
    void name(std::string_view plain) {  // of a member, with its comma
        comma();
        quoted(plain);
        put(':');
    }
    void quoted(std::string_view plain) {  // text that needs no escapes
        char* const at = extend(plain.size() + 2);
        at[0] = at[plain.size() + 1] = '"';
        if (!plain.empty()) std::memcpy(at + 1, plain.data(), plain.size());
    }
    void text(std::string_view any);  // invalid UTF-8 stays, so the event becomes a dead letter
    void member(std::string_view any_name, std::string_view any_text) {
        comma();
        text(any_name);
        put(':');
        text(any_text);
    }
    void integer(std::int64_t value);
    void count(std::uint64_t value);
    void real(double value);                // always with a point or an exponent; "NaN" and "Infinity" as text
    void hex(std::string_view binary);      // without quotes
    void time(std::int64_t epoch_ns);       // RFC 3339 with nine digits of fraction
    void flattened(std::string_view json);  // valid JSON, with spaces for its line breaks
    // The member event_id, as a hash. Streams store these ids, so the hash must never change.
    void id_of(std::string_view content, std::uint64_t seed = 0);

    void end_line();
    void drop_line() { size_ = line_begin_; }
    // Replaces the current line with a dead letter.
    void refuse(std::string_view original, std::string_view message);

    // Errors: too_large.
    Result<record::Translated> finish() &&;
    // Like finish(), with one dead letter in the place of all lines.
    Result<record::Translated> refuse_all(std::string_view body, std::string_view message) &&;

  private:
    char* extend(std::size_t more) {
        if (more > text_.size() - size_) [[unlikely]]
            grow(more);
        size_ += more;
        return text_.data() + size_ - more;
    }
    void grow(std::size_t more);

    std::size_t bytes_max_;
    std::string text_;  // only the first size_ bytes count
    std::size_t size_ = 0, line_begin_ = 0;
    std::uint32_t lines_ = 0;
    bool is_full_ = false;
    std::string originals_;
    std::vector<record::Rejection> unreadable_;
    std::string escaped_;
    std::int64_t day_ = INT64_MIN;  // of the last time, whose date is in date_
    std::string date_;
};

Error too_large_as_json(std::size_t bytes_max);

}  // namespace weir::dialect
