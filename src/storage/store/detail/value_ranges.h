// Finds the rows of a join's hash table that can pass inequalities, such as the one partner of an ASOF JOIN.
//
// Consecutive rows form a zone, which knows the extreme value of each compared column. A binary tree above the zones
// knows the same of its halves. Rows that come in the order of those columns are found in logarithmic time. Rows in any
// other order are found too, only later.
#pragma once

#include "store/table_source.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace weir::store::detail {

// Says whether SQLite may turn this text into a number before it compares it.
bool looks_like_number(std::string_view text);

class ValueRanges {
  public:
    struct Test {  // the row's column `op` a value that is looked for
        int column = 0;
        Comparison op = Comparison::le;
    };
    using Bytes = std::pair<std::uint64_t, std::uint64_t>;  // from, to

    explicit ValueRanges(std::vector<Test> tests) : tests_(std::move(tests)) {}
    bool has_tests() const { return !tests_.empty(); }
    std::size_t zone_bytes() const { return sizeof(std::uint64_t) + 2 * tests_.size() * sizeof(Extreme); }
    std::size_t bytes() const { return starts_.size() * zone_bytes(); }

    void begin_zone(std::uint64_t start);
    void add(const std::vector<Value>& row);  // by column
    void finish(std::uint64_t end);

    // Replaces the values that SQLite might convert, so that every row passes them. `wanted` has one for each test.
    static void prepare(std::vector<Value>& wanted);
    // Returns the parts of `within` that may have passing rows, the last one first. It begins and ends between rows.
    void find(Bytes within, const std::vector<Value>& wanted, std::vector<Bytes>& found) const;
    bool may_pass(const std::vector<Value>& row, const std::vector<Value>& wanted) const;

  private:
    // The value that passes a test most easily. NULL passes nothing, and a BLOB passes everything.
    struct Extreme {
        Value value;  // without its text
        std::string text;
        Value get() const { return {value.type, value.integer, value.real, text}; }
    };
    static void widen(Extreme& extreme, Comparison op, const Value& value);
    void search(std::size_t level, std::size_t node, Bytes within, const std::vector<Value>& wanted,
                std::vector<Bytes>& found) const;

    std::vector<Test> tests_;
    std::vector<std::uint64_t> starts_;                // by zone, and the end
    std::vector<std::vector<Extreme>> levels_ = {{}};  // the zones first; by node, and then by test
};

}  // namespace weir::store::detail
