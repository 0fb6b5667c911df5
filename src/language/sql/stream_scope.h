// The streams that an API key may use: all of them, or those whose names match a list of patterns. A pattern is a name,
// or the beginning of one followed by `*`. Case does not matter, because two names never differ in case alone.
//
// Dead letters and views belong to their stream, and late rows to their view, whatever they are called.
//
// A scope can also name customers. It then covers only the relations that are open to customers, and in them only the
// rows of these customers and the rows for all customers (query/customer_filter.h). is_limited() is true for it.
//
// A scope without customers covers the rows of all of them, or of none (definitions/customer_rows.h). That makes no
// difference to is_limited().
#pragma once

#include "base/result.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Immutable, and cheap to copy.
class StreamScope {
  public:
    static constexpr std::size_t patterns_max = 100;
    static constexpr std::size_t customers_max = 200, customer_bytes_max = 256;

    StreamScope() = default;  // all streams
    // Errors: invalid_argument (no pattern, too many, or one that no name can match).
    static Result<StreamScope> of(std::vector<std::string> patterns);

    // Also true of the pattern `*`: such a key uses every stream, but nothing that concerns the whole server.
    bool is_limited() const { return patterns_ != nullptr; }
    bool has(std::string_view stream) const;
    // What it may see of a recorded change of `object`, which is `stream` or one of its views, present or dropped:
    // nothing, or the statement without a SHARD OF that names something hidden. `sees`: a present stream or view.
    using Sees = std::function<bool(std::string_view name)>;
    std::optional<std::string> shown_change(std::string_view stream, std::string_view object,
                                            std::string_view statement, const Sees& sees) const;
    std::span<const std::string> patterns() const;  // empty: all streams
    std::string text(std::string_view separator) const;

    // Returns a scope with the same streams and these customers, which replace any earlier ones.
    // Errors: invalid_argument (no customers, too many, or a name that is empty or too long).
    Result<StreamScope> for_customers(std::vector<std::string> customers) const;
    StreamScope without_customers() const;
    bool has_customers() const;
    std::vector<std::string> customers() const;  // sorted, each once

    // Returns the same scope, but it covers no customer's rows while it names no customer.
    StreamScope for_no_customer() const;
    StreamScope for_all_customers() const;  // the reverse
    bool is_for_no_customer() const { return denies_by_default_ && !has_customers(); }

    // Returns the patterns and customers as one list, to send to another process. A version that does not support
    // customers refuses a list that has any. Send is_for_no_customer() beside it.
    std::vector<std::string> entries() const;
    static Result<StreamScope> of_entries(std::vector<std::string> entries);  // errors: invalid_argument

    bool operator==(const StreamScope& other) const;  // compares entries()

  private:
    std::shared_ptr<const std::vector<std::string>> patterns_;  // patterns, then customers, as in entries()
    bool denies_by_default_ = false;
};

}  // namespace weir::sql
