#include "parquet/detail/flat_members.h"

#include "parquet/detail/json_values.h"

namespace weir::parquet::detail {

Status FlatMembers::append(std::string& out) {
    if (next_value_ == values_.size()) {
        TRY(column_.next_flat(values_));
        next_value_ = 0;
    }
    out += prefix_;
    if (const PlainValue& value = values_[next_value_++]; !value)
        out += "null";
    else if (!append_json_value(field_, *value, out))
        ++nonfinite_;
    next_end_ = end_count_ = 1;
    if (prefix_.size() > short_bytes_max) return {};
    std::array<char, short_bytes_max> prefix{};
    prefix_.copy(prefix.data(), prefix_.size());
    for (char* at = text_.data(); next_value_ < values_.size() && at < text_.data() + text_bytes_max; ++next_value_) {
        std::memcpy(at, prefix.data(), prefix.size());
        at = write_short_json_value(field_, values_[next_value_], {at + prefix_.size(), at + short_bytes_max});
        if (at == nullptr) break;
        ends_[end_count_++] = static_cast<std::uint16_t>(at - text_.data());
    }
    return {};
}

}  // namespace weir::parquet::detail
