// The first step of grouping, which any thread does for one block. Rows are grouped by their codes, and aggregated as
// far as the result does not depend on their order. Groups (groups.h) merges the blocks in order. Private to query/.
//
// Groups are divided into partitions by the top bits of their keys' hashes. Each partition has one section for the
// keys, and two for each output. The bytes never leave the worker and its spill file, so they have its byte order.
//
//   keys      for each group      PartialKey | the key | the key as the first row had it, if that differs
//   distinct  for each distinct value of each group      DistinctSet::Entry, with the number of the group
//   values    count               u32 for each slot
//             sum, total, avg     for each slot: PartialSum | ExactSum::encode() or DecimalSum::encode(), if needed
//             min, max            a value for each slot
//             percentiles         PartialNumber for each distinct number of each slot
//             functions           for each row: its slot as u32 | its arguments
//
// A slot is a group, or with DISTINCT an entry of the section before. Both are numbered within their partition.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/scan/terms.h"
#include "store/value.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

constexpr int group_partition_bits = 6;
constexpr std::size_t group_partitions = 1 << group_partition_bits;

struct PartialKey {
    std::uint64_t hash = 0;
    std::uint32_t bytes = 0, first_bytes = 0;
};
struct PartialSum {
    std::uint64_t low = 0;  // with `high`: the sum of the integers, or of the DECIMALs in units of 10 to `exponent`
    std::int64_t high = 0;
    std::uint16_t count = 0;
    std::int16_t exponent = 0;
    std::uint32_t bytes = 0;
};
struct PartialNumber {
    double number = 0;
    std::uint32_t slot = 0;
    std::uint16_t times = 0, is_real = 0;
};

template <class Record>
void append_record(std::string& out, const Record& record) {
    out.append(reinterpret_cast<const char*>(&record), sizeof record);
}
inline std::string_view take_bytes(std::string_view& bytes, std::size_t count) {
    bytes.remove_prefix(count);
    return {bytes.data() - count, count};
}
template <class Record>
Record take_record(std::string_view& bytes) {
    Record record;
    std::memcpy(&record, take_bytes(bytes, sizeof record).data(), sizeof record);
    return record;
}

// Changes a REAL that equals an integer into that. Returns whether it did.
bool make_whole(store::Value& value);
// A value is its type, and then the 8 bytes of a number, or a u32 and as many bytes.
void append_key_value(std::string& out, const store::Value& value);
inline store::Value take_key_value(std::string_view& bytes) {
    const auto type = take_record<store::ValueType>(bytes);
    if (type == store::ValueType::null) return store::Value::null();
    if (type == store::ValueType::integer) return store::Value::of(take_record<std::int64_t>(bytes));
    if (type == store::ValueType::real) return store::Value::of(take_record<double>(bytes));
    const auto size = take_record<std::uint32_t>(bytes);
    return {type, 0, 0, take_bytes(bytes, size)};
}

inline bool is_sum(sql::PushedScan::Output::Kind kind) {
    return kind >= sql::PushedScan::Output::Kind::sum && kind <= sql::PushedScan::Output::Kind::avg;
}

std::vector<std::size_t> terms_to_group(const sql::PushedScan& scan);  // whose values group_block() needs
// Sets the block's `groups`. `partitions` is 1 or group_partitions. Errors: unsupported; as TermEvaluator::evaluate().
Status group_block(const TermEvaluator& evaluator, std::size_t partitions, Block& block, BlockQueue& queue);
// Empty if the partition has no group.
std::vector<std::string_view> sections_of(const PartialGroups& groups, std::size_t partition);

}  // namespace weir::query
