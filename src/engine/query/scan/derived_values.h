// Values that a column file computes from a column of integers, its base, instead of storing them. Private to query/.
//
// A DECIMAL is computed from its units. The JSON member that a DECIMAL or a TIMESTAMP was read from can be spelled in
// many ways, so the base only predicts it. The file stores the residual, which is the member XOR its prediction. That
// restores any spelling exactly, and takes almost no space while events agree in theirs.
//
// Stored files depend on the predictions, so these must never change.
#pragma once

#include "query/scan/vector.h"

#include <cstddef>
#include <cstdint>
#include <optional>

namespace weir::query {

struct Prediction {
    enum class Form : std::uint8_t { integer, real, held_decimal, digits, time };  // time: RFC 3339 of microseconds
    static constexpr int exponent_max = 18;

    Form form = Form::integer;
    int exponent = 0;  // the base is first multiplied by ten to this power

    bool is_valid() const { return form <= Form::time && exponent >= -exponent_max && exponent <= exponent_max; }
    bool gives_text() const { return form >= Form::held_decimal; }
};

// Whether one of the first values equals its prediction, or a text does in most of its bytes.
bool predicts(Prediction prediction, const parquet::Chunk& base, const parquet::Chunk& values);
parquet::Chunk residuals_of(Prediction prediction, const parquet::Chunk& base, const parquet::Chunk& values);
// The values of `rows`, which count from `first_row`. The others may be NULL.
parquet::Chunk derive_values(Prediction prediction, parquet::Chunk base, const std::optional<parquet::Chunk>& residuals,
                             std::size_t first_row, const Selection& rows);
// Returns the DECIMALs that are `units` times ten to the `exponent`.
Vector decimals_of(parquet::Chunk units, int exponent);
// Keeps only the least and the greatest value, which give the same statistics as all. There must be a value.
parquet::Chunk extremes_of(Prediction prediction, const parquet::Chunk& values);

}  // namespace weir::query
