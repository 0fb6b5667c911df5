#include "base/json.h"

namespace weir {

template std::string json_text(const Json&, int, bool);
template std::string json_text(const OrderedJson&, int, bool);
template Json json_or_discarded(std::string_view);
template OrderedJson json_or_discarded(std::string_view);

}  // namespace weir
