// What a restart needs of a view beside its windows and groups: one record of the state store. Private to stream/.
//
//   version u8 | shape (length u32, bytes) | seen u64 | filtered u64 | windowed u64 | late u64 | groups created u64 |
//   partitions u32 | {any, has own times u8 | highest event time i64 | raised to i64}... | with EVERY: boundary i64 |
//   epoch u64 | written epoch u64 | where one is set: closed before i64 | rows from i64 | rows to i64
//   shape: window size i64 | offset i64 | keys u32 | {kind u8 | shape u8} an aggregate | not EMIT CHANGES alone: emit
//   u8 | second set u8 | every i64
// Little-endian. Golden in tumble_test.
#pragma once

#include "stream/aggregation.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/emission.h"
#include "stream/detail/watermarks.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::stream::detail {

// Its key is the view's prefix and this. GroupCache adds 'w' and 'g' for groups, 'e' and 'd' for distinct values.
constexpr char view_meta_letter = 'm';

struct ViewMeta {
    ViewCounts counts;
    std::uint64_t groups_created = 0;
    Emission::State epochs;
    std::int64_t closed_before_ms = INT64_MIN;  // windows that start before it take no more rows
    // With KEEP: no window has rows that starts before the one or behind the other.
    std::int64_t rows_from_ms = INT64_MAX, rows_to_ms = INT64_MIN;
};

// What a group's bytes depend on: a plan of another shape cannot read them.
std::string state_shape(const AggregationPlan& plan, const GroupLayout& layout, std::size_t keys);

std::string encode_meta(std::string_view shape, const ViewMeta& meta, const Watermarks& watermarks, bool has_epochs);
// Errors: corrupt (not of this shape).
Status decode_meta(std::string_view bytes, std::string_view shape, bool has_epochs, ViewMeta& meta,
                   Watermarks& watermarks);

}  // namespace weir::stream::detail
