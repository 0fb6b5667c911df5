#include "adapters/column_names.h"

#include "base/text.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::adapters {
namespace {

// A table with the columns a, b and gone, whose first two a sink fills.
class RenamedTable {
  public:
    // Returns the names of the sink's columns in the table, and how many were renamed.
    std::string follow(const std::vector<NameChoice>& choices, bool may_rename = true) {
        sink_.relation.columns.resize(choices.size());
        for (std::uint32_t c = 0; c < choices.size(); c++)
            sink_.relation.columns[c].number = c + 1;
        const FollowedNames followed = follow_names(sink_, choices, present_, note_, may_rename);
        note_ = followed.note;
        present_ = followed.names;
        present_.emplace_back("gone");
        return concat(join_with(followed.names, " "), ", ", followed.renames.size());
    }
    const std::string& note() const { return note_; }

  private:
    Sink sink_;
    std::vector<std::string> present_{"a", "b", "gone"};
    std::string note_;
};

}  // namespace

TEST_CASE("column names: a table that was never renamed needs no note") {
    RenamedTable table;
    CHECK(table.follow({{"a", "a"}, {"b", "b"}, {"c", "c"}}) == "a b c, 0");
    CHECK(table.note().empty());
}

TEST_CASE("column names: a swap takes place once, however often it is asked for") {
    RenamedTable table;
    CHECK(table.follow({{"a", "b"}, {"b", "a"}}) == "b a, 2");
    CHECK(table.follow({{"a", "b"}, {"b", "a"}}) == "b a, 0");
    CHECK(table.follow({{"a", "a"}, {"b", "b"}}) == "a b, 2");
}

TEST_CASE("column names: a name that is taken holds back each column that waits for it") {
    CHECK(RenamedTable().follow({{"a", "b"}, {"b", "GONE"}}) == "a b, 0");
    CHECK(RenamedTable().follow({{"a", "x"}, {"b", "b"}, {"a_3", "a"}}, false) == "a b a_3, 0");
    CHECK(old_names_warning({{"a", "x"}, {"b", "b"}}, {"a", "b"}).ends_with("writes x as a"));
}

TEST_CASE("column names: a new column gets a name that another one has just given up") {
    RenamedTable table;
    CHECK(table.follow({{"a", "x"}, {"b", "b"}}) == "x b, 1");
    CHECK(table.follow({{"a", "y"}, {"b", "b"}, {"x", "x"}}) == "y b x, 1");
}

}  // namespace weir::adapters
