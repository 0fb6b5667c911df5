// What DELETE ... CASCADE removes from a stream AS CHANGES OF a view or a table.
//
// The stream must still add up to its source's rows. So its records go only after the source has lost its rows, and a
// row that stays keeps its last record. A tombstone has the key, which may name the person. It goes too, once the
// readers that the server knows have passed it.
#pragma once

#include "definitions/definitions.h"
#include "query/journal_look_up.h"
#include "statement/detail/run.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace weir::statement {

// Errors of all methods: those of queries; too_large.
class ChangeRecords {
  public:
    struct Found {
        query::EventPlaces outdated = {};    // earlier versions, and rows that KEEP has removed
        query::EventPlaces tombstones = {};  // that are the last records of their keys
        std::int64_t present_rows = 0;
        std::set<std::string> gone_keys = {};  // of the rows that the source no longer has
    };

    // `run` outlives it.
    ChangeRecords(const Run& run, const apply::Definitions& all, const apply::ViewDefinition& stream);

    Result<Found> records_of(const std::set<std::string>* keys) const;  // null: of all keys
    // A derived event keeps the key of its record, which may have been compacted since.
    Result<query::EventPlaces> events_with(const std::string& relation, const std::set<std::string>& keys) const;
    // Waits a few seconds for the groups and sinks of these streams. Returns whether all have passed these events.
    Result<bool> wait_for_readers(const std::map<std::string, query::EventPlaces>& events) const;

  private:
    Status read(const std::string& text, const EachRow::OnRow& on_row, const query::TableRows* table = nullptr) const;
    Status read_keys(const std::string& select, const std::set<std::string>& keys, const EachRow::OnRow& on_row) const;
    Result<std::int64_t> number(const std::string& text) const;
    Result<bool> is_read(const std::string& stream, const query::EventPlaces& events) const;

    const Run& run_;
    std::string name_;
    std::string is_expired_sql_ = "FALSE";
};

}  // namespace weir::statement
