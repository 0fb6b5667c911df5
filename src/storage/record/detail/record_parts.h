// Columns that read a record's key, one of its headers or its timestamp. Semantics: json.h.
#pragma once

#include "record/detail/json_value.h"
#include "record/json.h"

#include <string>
#include <string_view>

namespace weir::record::detail {

// Whether `text` is one JSON value as a whole. If not, the scanner has no places. Needs 16 readable bytes behind it.
bool walk_whole(Scanner& scanner, std::string_view text);

class RecordParts {
  public:
    RecordParts();

    // The key or header as a JSON string would have it, for times and messages. Valid until the next call.
    const Token& token(const Column& column, const StoredEvent& event);
    // As read_value().
    Read read(const Column& column, const PlannedColumn& planned, const StoredEvent& event, std::string& bytes,
              Cell& cell);

  private:
    Token token_;
    bool is_text_ = false;  // of token_: it is UTF-8
    std::string quoted_, scratch_;
    Plan no_places_;
    Scanner scanner_;
};

}  // namespace weir::record::detail
