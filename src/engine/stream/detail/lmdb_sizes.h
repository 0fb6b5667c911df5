// How many bytes the items of each owner (state_store.h) have in an LMDB file. The numbers are items of that file, and
// change in the transaction that changes what they count.
//
//   255 's'         of all items, u64. Absent: nothing is counted yet
//   255 's' owner   of that owner's items, u64. Absent: it has none
//
// Version 0.6 deletes all keys that begin with 255 when it opens a store, so it leaves no outdated numbers.
#pragma once

#include "base/result.h"
#include "stream/detail/lmdb_environment.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace weir::stream::detail {

// Collects the changes of one write transaction.
class LmdbSizes {
  public:
    static constexpr std::string_view prefix = "\xffs";

    // `key` and `value_bytes` are as LMDB has them.
    void add(std::string_view key, std::size_t value_bytes) { count(key, value_bytes, 1); }
    void remove(std::string_view key, std::size_t value_bytes) { count(key, value_bytes, -1); }
    Status store(const LmdbTransaction& writing);

    static Result<bool> are_counted(const LmdbTransaction& reading);
    // Returns the bytes of all pages that are in use.
    static Result<std::uint64_t> live_bytes(const LmdbTransaction& reading);
    // Returns the owner's share of those, in whole pages.
    static Result<std::uint64_t> live_bytes(const LmdbTransaction& reading, std::string_view owner);

  private:
    void count(std::string_view key, std::size_t value_bytes, std::int64_t sign);

    std::map<std::string, std::int64_t, std::less<>> growth_;  // by owner; "" is all items
};

}  // namespace weir::stream::detail
