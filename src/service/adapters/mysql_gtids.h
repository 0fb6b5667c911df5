// The ids of MySQL's and MariaDB's transactions, which stay the same on a replica.
//
//   MySQL     UUID:1-5:7:TAG:1-3,UUID:1-9    ranges of numbers, for each server and tag
//   MariaDB   0-1-100,1-2-7                  domain, server and number of the last transaction of each domain
//
// Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace weir::adapters::mysql {

struct Gtid {
    std::string uuid = {}, tag = {};  // `uuid` has 16 bytes, or is empty in a MariaDB GTID
    std::uint32_t domain = 0, server = 0;
    std::uint64_t number = 0;
};

std::string uuid_text(std::string_view bytes);

class GtidSet {
  public:
    // Also accepts MariaDB's gtid_binlog_state, which can list several servers for one domain.
    static std::optional<GtidSet> parse(std::string_view text);
    std::string text() const;
    std::string encoded() const;  // in the binary format of COM_BINLOG_DUMP_GTID

    void add(const Gtid& gtid);
    bool contains(const GtidSet& other) const;

  private:
    using Ranges = std::map<std::uint64_t, std::uint64_t>;  // first number -> last number; adjacent ranges are merged
    static void add_range(Ranges& ranges, std::uint64_t first, std::uint64_t last);
    bool parse_ranges(std::string_view text);

    std::map<std::pair<std::string, std::string>, Ranges> ranges_;            // by UUID and tag
    std::map<std::pair<std::uint32_t, std::uint32_t>, std::uint64_t> lasts_;  // by domain and server
};

}  // namespace weir::adapters::mysql
