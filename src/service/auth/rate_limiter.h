// A rate limit for each of any number of callers, such as addresses, in a fixed amount of memory.
//
// A keyed hash picks a caller's slot, which holds the time until which the caller has used up its rate (the generic
// cell rate algorithm). Callers in one slot share a limit, so a collision can only refuse too much.
//
// Thread-safe, without locks. Times are monotonic.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::auth {

class RateLimiter {
  public:
    static constexpr std::int64_t debt_us_max = 60'000'000;
    static constexpr std::size_t slots_default = 1 << 16;

    // `seed` is secret, so that nobody can choose whose slot they share. No caller owes more than `debt_us`.
    explicit RateLimiter(std::uint64_t seed, std::size_t slots = slots_default, std::int64_t debt_us = debt_us_max);

    // Returns 0 and charges one unit, or returns the microseconds to wait. `burst` units may come at once.
    // `per_second` and `burst` are at least 1.
    std::int64_t take(std::string_view who, std::uint64_t per_second, std::uint64_t burst, std::int64_t now_us);
    // Charges units that were counted only after take() had allowed the request.
    void charge(std::string_view who, std::uint64_t units, std::uint64_t per_second, std::int64_t now_us);

  private:
    std::int64_t rate_cost_us(std::uint64_t units, std::uint64_t per_second) const;
    std::atomic<std::int64_t>& slot_of(std::string_view who);

    const std::uint64_t seed_;
    const std::int64_t debt_us_;
    std::vector<std::atomic<std::int64_t>> paid_until_us_;
};

}  // namespace weir::auth
