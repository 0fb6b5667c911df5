// Audit rows that are not in the log yet. Equal refusals and reads are summed, and each kind has a limit, so no client
// can make this grow. Thread-safe.
#pragma once

#include "base/activity.h"

#include <array>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <vector>

namespace weir::obs {

class AuditBuffer {
  public:
    static constexpr std::size_t detail_bytes_max = 4096, object_bytes_max = 256;
    // By AuditKind. Further rows are counted by action and key, in rows whose detail is `overflow_detail`.
    static constexpr std::array<std::size_t, audit_kinds> rows_max{500, 500, 100, 1'000};
    static constexpr const char* overflow_detail = "too many to list";

    void add(AuditRow row);
    // Empties the buffer. Without `with_sums`, refusals and reads stay. Changes keep their order.
    std::vector<AuditRow> take(bool with_sums);

  private:
    struct Rows {
        std::vector<AuditRow> all;
        std::map<std::string, std::size_t> sums;  // positions in `all`, by what makes rows equal
    };
    std::mutex mutex_;
    std::array<Rows, audit_kinds> kinds_;
};

}  // namespace weir::obs
