// The JSON that an Avro or Protobuf value becomes, and the fault if it does not become any.
#pragma once

#include "base/result.h"
#include "schemas/schema.h"

#include <array>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::schemas {

// What is wrong with a value, and where. The path is built while the walk returns, so a good value pays nothing.
class ValueFault {
  public:
    // These return false, for `return fault.set(...)`.
    bool set(std::string what, Errc code = Errc::invalid_argument);
    bool in_member(std::string_view name);
    bool in_element(std::size_t index);
    Error error() const;  // "$.items[2].price: ..."

  private:
    std::string path_, what_;
    Errc code_ = Errc::invalid_argument;
};

class JsonOutput {
  public:
    JsonOutput(std::string& text, std::size_t bytes_max) : text_(text), bytes_max_(bytes_max) { text_.clear(); }

    // To ask before each value. False: the fault is set.
    bool has_room(std::size_t depth, std::size_t more_bytes = 0);
    // `is_sound`: what the walk returned.
    Status finish(bool is_sound);

    void raw(char c) { text_.push_back(c); }
    // The others return whether the value was written, as a walk does. Most cannot fail.
    bool raw(std::string_view json) {
        text_.append(json);
        return true;
    }
    // Writes `bracket` in the place of the comma after the last item, if there is one.
    bool close(char bracket);
    template <class Number>
    bool number(Number value) {
        std::array<char, 32> digits;
        return raw({digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr});
    }
    // NaN and the infinities are strings, as in Protobuf's JSON.
    template <class Real>
    bool real(Real value) {
        if (std::isfinite(value)) return number(value);
        if (std::isnan(value)) return raw("\"NaN\"");
        return raw(value < 0 ? "\"-Infinity\"" : "\"Infinity\"");
    }
    bool string(std::string_view text);  // false: it is not UTF-8
    bool base64(std::string_view bytes);
    // RFC 3339 with 3, 6 or 9 digits of `fraction`. False, and nothing is written: not in the years 0 to 9999.
    bool time(std::int64_t seconds, std::int64_t fraction, std::size_t digits, bool is_utc);
    bool date(std::int64_t days);
    // `unscaled`: big-endian two's complement. Cost: quadratic in its size.
    bool decimal(std::string_view unscaled, std::size_t scale);

    ValueFault fault;

  private:
    std::string& text_;
    std::size_t bytes_max_;
};

// Stands in for JsonOutput to check a value. It writes nothing, and adds up an upper bound of the JSON's size, so a
// walk that succeeds with it also succeeds with JsonOutput.
class JsonEstimate {
  public:
    explicit JsonEstimate(std::size_t bytes_max) : bytes_max_(bytes_max) {}

    bool has_room(std::size_t depth, std::size_t more_bytes = 0) const {
        return depth < depth_max && bytes_ + more_bytes <= bytes_max_;
    }
    void raw(char /*c*/) { add(1); }
    bool raw(std::string_view json) { return add(json.size()); }
    bool close(char /*bracket*/) { return add(1); }
    bool number(std::int64_t /*value*/) { return add(scalar_bytes_max); }
    bool real(auto /*value*/) { return add(scalar_bytes_max); }
    bool string(std::string_view text);
    bool base64(std::string_view bytes) { return add(2 * bytes.size() + scalar_bytes_max); }
    bool time(auto... /*parts*/) { return add(scalar_bytes_max); }
    bool date(std::int64_t /*days*/) { return add(scalar_bytes_max); }
    bool decimal(std::string_view unscaled, std::size_t scale) {
        return add(3 * unscaled.size() + scale + scalar_bytes_max);
    }

    ValueFault fault;

  private:
    static constexpr std::size_t scalar_bytes_max = 32;  // a time with nanoseconds

    bool add(std::size_t bytes) {
        bytes_ += bytes;
        return bytes_ <= bytes_max_;
    }

    std::size_t bytes_ = 0, bytes_max_;
};

}  // namespace weir::schemas
