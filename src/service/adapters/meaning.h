// Checks that values keep their meaning in a target's columns. A sink checks each pair of types when it starts, and a
// verification checks each value.
//
// A verification uses this as a second opinion on the sinks' encoders, so it must share no code with them. A target
// reads each value by the type of its column, and gives it in one of these forms:
//
//   number, boolean          decimal digits; a boolean is 0 or 1
//   instant, date            seconds since 1970, as decimal digits
//   time_of_day, duration    seconds, as decimal digits
//   all others               its text or bytes
#pragma once

#include "adapters/target.h"
#include "base/result.h"
#include "store/value.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

// A `label`, such as an enum, takes the text of any value. An `other` type parses text by rules of its own.
enum class Domain : std::uint8_t {
    text,
    label,
    number,
    boolean,
    instant,
    date,
    time_of_day,
    duration,
    bytes,
    json,
    uuid,
    other
};

struct TargetType {
    Domain domain = Domain::text;
    std::string name = {};           // as the target's system spells it
    std::optional<int> places = {};  // behind the point, if it rounds to them
    int significant_bits = 0;        // of a floating-point type
};

// Returns a warning, such as that the column rounds, or "". Errors: unsupported, if the column `name` would refuse or
// misread every value of `from`; the message continues "the table T". A sink from before format 8 gets a warning
// instead, because its owner may rely on how the target reads the values.
Result<std::string> check_pair(const Sink& sink, const Column& from, const std::string& name, const TargetType& to);
// `lacked` are the positions of the relation's columns for which the table has none, and `unfilled` the table's columns
// that nothing fills. With both, the names may be misspelt. With only the first, the table's owner has chosen columns.
// Errors: unsupported, for a sink that is about to write for the first time; the message continues "the table T".
Status check_columns_meet(const Sink& sink, const std::vector<std::size_t>& lacked,
                          const std::vector<std::string>& unfilled);

// Compares values during a verification, and collects what it could not compare fully. Owner: one thread.
class MeaningCheck {
  public:
    // `read` is what the target gives back for `value`, or nothing for NULL. Returns false if their meanings differ.
    bool agrees(const Column& from, const store::Value& value, const TargetType& to,
                std::optional<std::string_view> read);
    void note_uncompared(const Column& column, const std::string& why);
    std::vector<std::string> take_notes();  // one sentence for each reason, with its columns

  private:
    void note(const Column& column, const std::string& text);

    std::map<std::string, std::set<std::string>> columns_;  // by the text of their note
};

// This is appended to the content of a row that the sink would write wrongly, so that no row of the target equals it.
inline constexpr std::string_view wrong_meaning_mark = " (wrong meaning)";

}  // namespace weir::adapters
