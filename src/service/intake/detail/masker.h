// MASK: replaces values in events before they are decoded, so nothing that is logged or stored has them. All other
// bytes stay. Masking an event again changes nothing, so resends, INSERT and released transactions need no exception.
//
// A path passes through arrays: a member's step applies to each element, and [*] also to a value that is no array. It
// also passes through a string that holds JSON, and a name with dots stands for as many steps.
//
// Where a record's key or header repeats a masked value, it gets that value's hash, so equal keys stay equal.
//
// No path can be followed in what is not a JSON object. All of it is replaced with `unmaskable`, which the decoder
// rejects; its dead letter is then kept without bytes.
#pragma once

#include "base/json_cursor.h"
#include "base/result.h"
#include "record/batch.h"
#include "record/json.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::intake {

inline constexpr std::size_t masked_on_loop_bytes_max = 4096;  // a hash takes microseconds, and needs only two bytes

class Masker {
  public:
    static constexpr std::string_view unmaskable = "0";

    // `schema` outlives it. `must_accept`: nobody could be told of a refusal.
    Masker(const record::Schema& schema, std::uint64_t secret, bool must_accept = false)
        : schema_(schema), secret_(secret), must_accept_(must_accept) {}

    // The results have JsonDecoder::padding_bytes of capacity after their end. Errors: too_large; invalid_argument, if
    // the stream keeps every record and one cannot be masked, or if it relies on a key or header with a masked value.
    Result<std::string> body(record::BodyShape shape, std::string_view bytes);
    // `records` are those of `sent`, whose producer and sequence the result has too.
    Result<std::string> batch(const record::BatchHeader& sent, record::RecordIterator& records);

    static void forget_bytes(record::Rejection& rejection);  // of an event that could not be masked

  private:
    // A mask whose first `steps` lead to the present value.
    struct Reached {
        const record::Mask* mask = nullptr;
        std::size_t steps = 0;
    };
    using Masks = std::vector<Reached>;
    Status add_event(std::string_view event);
    bool add_elements(std::string_view array, Status& status);
    void walk(JsonCursor& in, Masks& masks);
    void walk_in_string(JsonCursor& in, Masks& masks);
    void replace(JsonCursor& in, const record::Mask& mask);
    Result<std::string> without_hidden(std::string_view text, record::ColumnSource source,
                                       std::string_view header) const;
    Status add_without_hidden(const record::Record& one, record::BatchBuilder& builder) const;

    const record::Schema& schema_;
    const std::uint64_t secret_;
    const bool must_accept_;
    std::string out_;
    std::string_view event_;
    std::size_t copied_ = 0;  // bytes of event_ that out_ has, or has a replacement for
    int strings_entered_ = 0;
    bool notes_hidden_ = false;
    std::set<std::string, std::less<>> hidden_;  // the values that were replaced in the present record
};

// A batch that takes the place of a client's, with the producer and sequence of `sent`. It has
// JsonDecoder::padding_bytes of capacity after its end.
std::string finish_rewritten_batch(record::BatchBuilder& builder, const record::BatchHeader& sent);

}  // namespace weir::intake
