// The last batch of each idempotent producer, partition and connection, until it is stored.
//
// A producer that a partition does not know may begin with any sequence. But clients send several batches without
// waiting, and if one is refused, the next must not take its place. A client sends them again from the oldest on, so a
// batch that is not later than the one before it is the oldest. Owner: the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

namespace weir::kafka {

class Pipelines {
  public:
    struct Sent {
        std::size_t pipeline = 0;  // a hash; a collision costs one retry
        std::uint64_t number = 0;  // 0: the batch is not idempotent
        bool follows_unstored = false;
    };

    // It remembers at least the pipelines of the last `kept` batches, and at most twice as many.
    explicit Pipelines(std::size_t kept = 50'000) : kept_(kept) {}

    // For each batch, in the order of its connection, also if it is refused at once. `batch` may be any bytes.
    Sent on_sent(std::string_view connection, std::string_view topic, std::int32_t partition, std::string_view batch);
    void on_stored(const Sent& sent);
    std::size_t size() const { return last_.size(); }

  private:
    struct Last {
        std::int32_t sequence = 0;
        std::uint64_t number = 0;
    };

    const std::size_t kept_;
    std::uint64_t last_number_ = 0;
    std::unordered_map<std::size_t, Last> last_;
};

}  // namespace weir::kafka
