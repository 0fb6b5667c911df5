// Turns the values that SQLite holds into those that results have. Whatever leaves this room passes through here.
#pragma once

#include "query/tables.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "store/value.h"

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

// A DECIMAL becomes the text of its digits, such as 25.00, and a TIMESTAMP(6) becomes RFC 3339. All other values stay
// as they are.
class ShownValues {
  public:
    ShownValues() = default;
    // Each of `columns` has a `type`, as in QueryColumn.
    explicit ShownValues(const auto& columns) {
        for (std::size_t c = 0; c < columns.size(); ++c) {
            const auto digits = record::DecimalType::named(columns[c].type);
            if (digits || columns[c].type == record::microseconds_type) held_.push_back({c, digits});
        }
    }

    // The result is valid until the next call, and as long as `held` is.
    const std::vector<store::Value>& of(const std::vector<store::Value>& held);

  private:
    struct Held {
        std::size_t column = 0;
        std::optional<record::DecimalType> digits;  // nothing: it is a TIMESTAMP(6)
        std::string text = {};
    };
    std::vector<Held> held_;
    std::vector<store::Value> shown_;
};

// Does the reverse with the rows of a result, so that another query can read them. `columns` get SQLite's types.
void hold_values(TableColumns& columns, OwnedRows& rows);

}  // namespace weir::query
