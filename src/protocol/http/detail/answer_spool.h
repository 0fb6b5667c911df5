// The bytes of a streamed answer that its client has not read yet, in a file without a name. With it, a query ends at
// its own speed, and a slow client holds neither a worker nor a snapshot.
//
// The file's space comes from the budget of spill files. It grows only while half of that is unused, because a sort
// fails without space, and an answer only has to wait for its client.
//
// Owner: one thread at a time, which may block.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "os/unnamed_file.h"
#include "query/spill_budget.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace weir::http {

inline constexpr std::size_t answer_spools_max = 16;  // each has a file, and a thread once its query has ended
inline constexpr std::size_t spool_piece_bytes = 256 * limits::kib;

// What the spools of a port share. Thread-safe, and outlives them.
struct SpoolSpace {
    std::shared_ptr<query::SpillBudget> budget;  // null: there are no spools
    std::atomic<std::size_t> count{0};
};

class AnswerSpool {
  public:
    static std::unique_ptr<AnswerSpool> open(SpoolSpace& space);  // null: there are too many, or the disk refuses
    AnswerSpool(const AnswerSpool&) = delete;
    AnswerSpool& operator=(const AnswerSpool&) = delete;
    ~AnswerSpool();

    bool add(std::string_view bytes);  // false: there is no room, and nothing was added
    Result<std::string> take();        // the oldest bytes, at most spool_piece_bytes of them. Errors: io
    std::uint64_t size() const { return end_ - begin_; }

  private:
    AnswerSpool(SpoolSpace& space, os::UnnamedFile file);
    bool grow();

    SpoolSpace& space_;
    os::UnnamedFile file_;
    std::uint64_t begin_ = 0, end_ = 0, reserved_ = 0;  // places in the file, in this order
};

}  // namespace weir::http
