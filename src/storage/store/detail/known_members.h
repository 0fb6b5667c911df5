// The members of JSON columns that expressions read, for batches that have their values but not the JSON.
//
// SQLite gets a pointer to KnownMembers in the place of such a column, and `->>` answers from it. So the statement is
// the same for all batches. Every other function would take the pointer for NULL, and so a column has members here only
// if nothing else reads it. Private to store/.
#pragma once

#include "record/columns.h"
#include "record/member_values.h"
#include "record/schema.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::store::detail {

inline constexpr const char* known_members_type = "weir_known_members";  // of the pointer

struct KnownMembers {
    struct Member {
        std::string operand;  // the right one of `->>`
        std::vector<std::string> path;
        const record::MemberValues* values = nullptr;
    };
    std::vector<Member> members;  // an untyped column has one, whose operand and path are empty
    bool has_values = false;      // the present batch has all of them
    std::size_t row = 0;          // that SQLite is at

    void use(const record::ColumnBatch& batch, std::size_t column);
    Value value(std::string_view operand) const;  // of one of `members`
};

// Returns one for each column. `reads` says how often SQLite has found each column in the expressions.
std::vector<KnownMembers> find_known_members(std::span<const record::Column> columns,
                                             std::span<const std::string> expressions,
                                             std::span<const std::size_t> reads);

// Finds the rows for which SQLite has to evaluate one expression: one for each combination of its members' values.
class MemberTerm {
  public:
    static constexpr std::uint32_t is_given = UINT32_MAX;

    // `reads`: how often SQLite has found any column in `sql`. `known` must outlive it, and keep its size.
    MemberTerm(std::span<const record::Column> columns, const std::string& sql, std::size_t reads,
               const std::vector<KnownMembers>& known);

    // Fills `distinct` with those rows, and gives each of `rows` the place of its own there. A row whose result is just
    // its member's number gets `is_given`, and its result is given().
    void choose(std::span<const std::uint32_t> rows, std::vector<std::uint32_t>& distinct,
                std::vector<std::uint32_t>& places) const;
    Value given(std::uint32_t row) const;

  private:
    std::vector<std::pair<const KnownMembers*, const KnownMembers::Member*>> members_;  // empty: it reads more
    bool keeps_numbers_ = false;
};

}  // namespace weir::store::detail
