#include "stream/detail/lmdb_sizes.h"

#include "base/wire.h"
#include "stream/state_store.h"

#include <algorithm>
#include <optional>

namespace weir::stream::detail {
namespace {

constexpr std::size_t item_head_bytes = 10;  // LMDB's node, and the pointer to it
constexpr double pages_per_bytes_max = 3;    // a higher ratio comes from a commit that is under way

Result<std::optional<std::uint64_t>> counted_bytes(const LmdbTransaction& reading, std::string_view owner) {
    std::string name = concat(LmdbSizes::prefix, owner);
    MDB_val key{name.size(), name.data()}, value{};
    const int code = mdb_get(reading.txn(), reading.environment().table(), &key, &value);
    if (code == MDB_NOTFOUND) return std::optional<std::uint64_t>();
    TRY(lmdb_status(code, "get"));
    return std::optional(WireReader(std::string_view(static_cast<const char*>(value.mv_data), value.mv_size)).u64());
}

}  // namespace

void LmdbSizes::count(std::string_view key, std::size_t value_bytes, std::int64_t sign) {
    if (key.starts_with('\xff')) return;
    const auto grow = [&](std::string_view owner) {
        auto found = growth_.find(owner);
        if (found == growth_.end()) found = growth_.emplace(owner, 0).first;
        found->second += sign * static_cast<std::int64_t>(item_head_bytes + key.size() + value_bytes);
    };
    grow("");
    if (key.size() >= state_owner_bytes && key[0] == state_owner_letter) grow(key.substr(0, state_owner_bytes));
}

Status LmdbSizes::store(const LmdbTransaction& writing) {
    for (const auto& [owner, growth] : growth_) {
        if (growth == 0) continue;
        const auto before = static_cast<std::int64_t>(TRY(counted_bytes(writing, owner)).value_or(0));
        le64 after(static_cast<std::uint64_t>(std::max<std::int64_t>(before + growth, 0)));
        std::string name = concat(prefix, owner);
        MDB_val key{name.size(), name.data()}, value{sizeof after, &after};
        const MDB_dbi table = writing.environment().table();
        const int code = before + growth > 0 ? mdb_put(writing.txn(), table, &key, &value, 0)
                                             : mdb_del(writing.txn(), table, &key, nullptr);
        if (code != MDB_NOTFOUND) TRY(lmdb_status(code, "put"));
    }
    growth_.clear();
    return {};
}

Result<bool> LmdbSizes::are_counted(const LmdbTransaction& reading) {
    return TRY(counted_bytes(reading, "")).has_value();
}

Result<std::uint64_t> LmdbSizes::live_bytes(const LmdbTransaction& reading) {
    MDB_stat stat{};
    TRY(lmdb_status(mdb_stat(reading.txn(), reading.environment().table(), &stat), "look"));
    return std::uint64_t{stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages} * stat.ms_psize;
}

Result<std::uint64_t> LmdbSizes::live_bytes(const LmdbTransaction& reading, std::string_view owner) {
    const std::uint64_t own = TRY(counted_bytes(reading, owner)).value_or(0);
    const std::uint64_t page_bytes = reading.environment().page_bytes();
    if (own < page_bytes) return std::uint64_t{0};
    const auto all = static_cast<double>(TRY(counted_bytes(reading, "")).value_or(own));
    const double factor = std::min(static_cast<double>(TRY(live_bytes(reading))) / all, pages_per_bytes_max);
    return static_cast<std::uint64_t>(static_cast<double>(own) * factor) / page_bytes * page_bytes;
}

}  // namespace weir::stream::detail
