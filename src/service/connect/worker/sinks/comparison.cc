#include "connect/worker/sinks/comparison.h"

#include "base/text.h"
#include "base/utf8.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <map>
#include <sys/statvfs.h>
#include <unistd.h>
#include <vector>

namespace weir::connect {
namespace {

constexpr std::uint64_t compare_reserve_bytes = 256 << 20;  // of the disk, which stay for the log

// In a file, before its key. Only the process that wrote it reads it.
struct RowMark {
    std::uint64_t checksum = 0;
    std::int64_t time = 0;
    std::uint32_t key_bytes = 0, side = 0;
};

struct KeyTally {
    std::array<std::int64_t, 4> rows{};  // by side
    std::array<std::uint64_t, 4> sums{};
    std::vector<std::uint64_t> earlier;  // checksums
    std::int64_t time = INT64_MAX;
    bool is_deleted = false;  // so no row of the target can be an old one that may stay
};

void judge_key(const std::string& key, const KeyTally& tally, const Comparison::Rules& rules, Verification& out,
               std::map<std::string_view, std::int64_t>& unchecked) {
    const std::int64_t lacking = tally.rows[0] - tally.rows[1], count = std::max<std::int64_t>(std::abs(lacking), 1);
    out.rows += tally.rows[0];
    out.target_rows += tally.rows[1];
    if (lacking == 0 && tally.sums[0] == tally.sums[1]) return;
    const bool is_old = tally.rows[0] == 0 && !tally.is_deleted && rules.may_be_extra && rules.may_be_extra(key);
    // Rows that share a key cannot be told apart.
    const bool is_earlier = lacking == 0 && !tally.earlier.empty() &&
                            (tally.rows[1] > 1 || std::ranges::count(tally.earlier, tally.sums[1]) > 0);
    const bool may_be_gone = lacking > 0 && tally.time < rules.missing_before;
    const char* const excuse = tally.rows[2] > 0 ? "changed during the verification"
                               : is_old          ? "only in the target, and may be older than the stream's events"
                               : is_earlier      ? "written before a column was added"
                               : may_be_gone     ? "not in the target, where TTL or KEEP may be the cause"
                                                 : nullptr;
    if (excuse != nullptr) {
        out.unchecked += count;
        unchecked[excuse] += count;
        return;
    }
    (lacking > 0 ? out.missing : lacking < 0 ? out.extra : out.changed) += count;
    const char* const kind = lacking > 0 ? "missing " : lacking < 0 ? "extra " : "changed ";
    if (out.differences.size() < differences_listed_max)
        out.differences.push_back(kind + printable(cut_utf8(key, 200)));
}

}  // namespace

Error Comparison::failure() const {
    return {Errc::io, concat("cannot use a temporary file in ", scratch_dir_, ": ", std::strerror(errno))};
}

Status Comparison::add(Side side, std::string_view key, std::string_view content, std::int64_t time) {
    if (struct statvfs disk{}; ++added_ % 65'536 == 0 && ::statvfs(scratch_dir_.c_str(), &disk) == 0 &&
                               disk.f_bavail * disk.f_frsize < compare_reserve_bytes)
        return Error{Errc::io, "the data directory's disk has no room for the keys of all rows"};
    const std::hash<std::string_view> hash;
    auto& file = files_.at(hash(key) % files_.size());
    if (!file) {
        std::string name = scratch_dir_ + "/keys-XXXXXX";
        file.reset(::fdopen(::mkostemp(name.data(), O_CLOEXEC), "w+"));
        if (!file) return failure();
        ::unlink(name.c_str());
    }
    const RowMark mark{hash(content), time, static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(side)};
    const bool is_written = std::fwrite(&mark, sizeof mark, 1, file.get()) == 1 &&
                            (key.empty() || std::fwrite(key.data(), key.size(), 1, file.get()) == 1);
    return is_written ? Status() : failure();
}

Status Comparison::finish(const Rules& rules, Verification& out) {
    for (auto& file : files_) {
        if (!file) continue;
        if (std::fflush(file.get()) != 0) return failure();
        const std::size_t parts = static_cast<std::size_t>(std::ftell(file.get())) / part_bytes_max_ + 1;
        for (std::size_t part = 0; part < parts; part++)
            TRY(compare_part(file.get(), part, parts, rules, out));
        file.reset();
    }
    std::ranges::sort(out.differences);
    for (const auto& [excuse, count] : unchecked_)
        out.notes.push_back(concat(count, count == 1 ? " row" : " rows", " unchecked: ", excuse));
    return {};
}

Status Comparison::compare_part(std::FILE* file, std::size_t part, std::size_t parts, const Rules& rules,
                                Verification& out) {
    std::rewind(file);
    std::map<std::string, KeyTally> tallies;
    std::string key;
    for (RowMark mark; std::fread(&mark, sizeof mark, 1, file) == 1;) {
        key.resize(mark.key_bytes);
        if (std::fread(key.data(), 1, key.size(), file) != key.size()) return failure();
        if (std::hash<std::string_view>()(key) / files_.size() % parts != part) continue;
        KeyTally& tally = tallies[key];
        if (static_cast<Side>(mark.side) == Side::deleted) {
            tally.rows[0] = 0;
            tally.sums[0] = 0;
            tally.is_deleted = true;
            continue;
        }
        tally.rows.at(mark.side) = rules.has_unique_keys ? 1 : tally.rows.at(mark.side) + 1;
        tally.sums.at(mark.side) = (rules.has_unique_keys ? 0 : tally.sums.at(mark.side)) + mark.checksum;
        if (mark.side == 0) tally.time = std::min(tally.time, mark.time);
        // A row comes before its earlier forms, so those of a row that it replaces go.
        if (mark.side == 0 && rules.has_unique_keys) tally.earlier.clear();
        if (static_cast<Side>(mark.side) == Side::earlier) tally.earlier.push_back(mark.checksum);
    }
    if (std::ferror(file) != 0) return failure();
    for (const auto& [name, tally] : tallies)
        judge_key(name, tally, rules, out, unchecked_);
    return {};
}

}  // namespace weir::connect
