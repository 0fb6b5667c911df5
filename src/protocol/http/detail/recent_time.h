// How much time each has taken lately, for who comes next where several wait for one worker: half of it is forgotten
// every ten seconds. So nobody pays for long for what once took long, and nobody gathers a claim by not asking.
// Owner: one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

namespace weir::http {

template <class Key>
class RecentTime {
  public:
    static constexpr std::int64_t half_us = 10'000'000;

    // Of one that has taken none yet: `unknown_us`.
    std::int64_t of(const Key& who, std::int64_t now_us, std::int64_t unknown_us = 0) const {
        const auto found = taken_.find(who);
        return found == taken_.end() ? unknown_us : left(found->second, now_us);
    }
    void add(const Key& who, std::int64_t us, std::int64_t now_us) {
        Taken& taken = taken_.try_emplace(who, Taken{0, now_us}).first->second;
        taken.us = left(taken, now_us) + us;
        taken.at_us += halves(taken, now_us) * half_us;
        if (taken_.size() <= kept_min) return;
        std::erase_if(taken_, [&](const auto& item) { return left(item.second, now_us) == 0; });
    }

  private:
    static constexpr std::size_t kept_min = 1024;  // then those are dropped whose time is forgotten
    struct Taken {
        std::int64_t us = 0;
        std::int64_t at_us = 0;  // when it was so much
    };
    static std::int64_t halves(const Taken& taken, std::int64_t now_us) { return (now_us - taken.at_us) / half_us; }
    static std::int64_t left(const Taken& taken, std::int64_t now_us) {
        const std::int64_t times = halves(taken, now_us);
        return times > 62 ? 0 : taken.us >> times;
    }
    std::map<Key, Taken> taken_;
};

}  // namespace weir::http
