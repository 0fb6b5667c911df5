// The rows of a joined table by their keys, in memory. A scan reads their columns as if its stream had them. Private to
// query/. Once it is filled, all threads of a scan read it.
#pragma once

#include "base/result.h"
#include "query/scan/groups.h"
#include "query/scan/vector.h"
#include "record/fingerprint.h"
#include "store/table_source.h"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::query {

class LookupTable {
  public:
    using Kind = sql::PushedScan::Lookup::Kind;

    // `takes_text`: by key, whether SQLite compares two texts there without converting them to numbers. Only a join
    // refuses keys that repeat or need converting.
    LookupTable(Kind kind, const std::vector<bool>& takes_text, std::size_t columns, record::FingerprintKey seed);

    // `rows` have the keys, and then the columns. Errors: unsupported (a key repeats or needs converting, or the table
    // needs more than `bytes_max`); those of `rows`.
    Status fill(store::Scan& rows, std::size_t bytes_max);
    std::size_t memory_bytes() const;

    // Returns by row the number of its partner plus 1, or else 0. Errors: unsupported (a key needs converting).
    Result<std::vector<std::uint32_t>> find(const std::vector<const Vector*>& keys, const Selection& rows) const;
    // Returns a column of the partners of `rows`. It stops early when its texts have more than `bytes_max`.
    Vector column(std::size_t index, const std::vector<std::uint32_t>& partners, const Selection& rows,
                  std::size_t bytes_max) const;
    // Returns the result of EXISTS, IN or NOT IN, from the partners that find() gave for `key`.
    Vector truths(const Vector& key, const std::vector<std::uint32_t>& partners, const Selection& rows) const;
    // Whether the only key holds numbers where `values` do, or text where they do.
    bool is_like(const Vector& values) const;

  private:
    struct Key {
        bool takes_text = false, has_texts = false, has_numbers = false;
    };
    struct Column {
        KeyTable values;
        std::vector<std::uint32_t> ids = {0};  // by partner: the number of its value plus 1, or 0 for NULL
    };

    void list_integers(std::size_t bytes_max);

    const Kind kind_;
    const record::FingerprintKey seed_;
    std::vector<Key> keys_;
    KeyTable rows_;
    std::vector<Column> columns_;
    bool has_null_key_ = false;
    // If the only key holds integers of a narrow range: the partner of each, from `least_` on, and then a 0.
    std::vector<std::uint32_t> by_integer_;
    std::int64_t least_ = 0;
};

}  // namespace weir::query
