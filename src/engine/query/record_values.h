// The parts of a record as SQL values. A Kafka client may send any bytes.
#pragma once

#include "store/value.h"

#include <string>
#include <string_view>

namespace weir::query {

// TEXT if is_text(), else BLOB.
store::Value text_or_blob(std::string_view bytes);

// [["name","value"],...]: a name may occur twice, so an object would lose some. A value that is not text is written as
// ["name","AP4=","base64"].
std::string headers_json(std::string_view raw);

}  // namespace weir::query
