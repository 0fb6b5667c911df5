// A row's values in the types of a Parquet file's fields, which an existing Iceberg table dictates. Pure functions.
#pragma once

#include "adapters/meaning.h"
#include "adapters/target.h"
#include "parquet/format.h"
#include "store/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::adapters {

// A field has this id if the table's owner has dropped its column. No file gets such a field.
inline constexpr std::int32_t left_out_id = -2;

TargetType meaning_of(const parquet::Field& field);  // the result's `name` is empty
// Returns a value that a file has in Parquet's plain encoding, in the form of meaning.h.
std::string read_value(const parquet::Field& field, std::string_view plain);

// Whether a column that a new table would give the type `own` can fill a field of the type `other`.
bool can_fill(parquet::Type own, parquet::Type other);

// Returns the integer, real or bytes that the field stores, or nothing if the value does not fit. The bytes may be in
// `scratch`. A decimal is rounded to its scale, and a date takes the day of a time in UTC.
std::optional<store::Value> stored_value(const Column& from, const store::Value& value, const parquet::Field& to,
                                         std::string& scratch);

}  // namespace weir::adapters
