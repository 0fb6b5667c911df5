#include "auth/rate_limiter.h"

#include "base/check.h"
#include "base/concat.h"
#include "os/hash.h"

#include <algorithm>
#include <cstring>
#include <string>

namespace weir::auth {

std::int64_t RateLimiter::rate_cost_us(std::uint64_t units, std::uint64_t per_second) const {
    CHECK(per_second > 0);
    const double exact_us = static_cast<double>(units) * 1e6 / static_cast<double>(per_second);
    return static_cast<std::int64_t>(std::min(exact_us, static_cast<double>(debt_us_)));
}

RateLimiter::RateLimiter(std::uint64_t seed, std::size_t slots, std::int64_t debt_us)
    : seed_(seed), debt_us_(debt_us), paid_until_us_(slots) {
    CHECK(slots > 0);
}

std::atomic<std::int64_t>& RateLimiter::slot_of(std::string_view who) {
    const std::string digest = os::hash_of(os::Hash::sha256, concat(seed_, ' ', who));
    std::uint64_t hash = 0;
    std::memcpy(&hash, digest.data(), sizeof hash);
    return paid_until_us_[hash % paid_until_us_.size()];
}

std::int64_t RateLimiter::take(std::string_view who, std::uint64_t per_second, std::uint64_t burst,
                               std::int64_t now_us) {
    CHECK(burst > 0);
    const std::int64_t cost_us = rate_cost_us(1, per_second), credit_us = rate_cost_us(burst - 1, per_second);
    std::atomic<std::int64_t>& slot = slot_of(who);
    std::int64_t paid_us = slot.load();
    while (paid_us - now_us <= credit_us)
        if (slot.compare_exchange_weak(paid_us, std::max(paid_us, now_us) + cost_us)) return 0;
    return paid_us - now_us - credit_us;
}

void RateLimiter::charge(std::string_view who, std::uint64_t units, std::uint64_t per_second, std::int64_t now_us) {
    const std::int64_t cost_us = rate_cost_us(units, per_second);
    std::atomic<std::int64_t>& slot = slot_of(who);
    std::int64_t paid_us = slot.load();
    while (!slot.compare_exchange_weak(paid_us, std::min(std::max(paid_us, now_us) + cost_us, now_us + debt_us_))) {
    }
}

}  // namespace weir::auth
