#include "stream/detail/row_writer.h"

#include <span>

namespace weir::stream::detail {

using store::Value;
using store::ValueType;

namespace {

constexpr std::size_t judged_rows_max = 256;  // judged together
constexpr std::size_t judged_bytes_max = 4u << 20;

}  // namespace

void OwnedRow::own_texts() {
    texts.reserve(values.size());  // nothing below moves
    for (Value& value : values) {
        if (value.type == ValueType::text || value.type == ValueType::blob) value.text = texts.emplace_back(value.text);
    }
}

std::size_t OwnedRow::bytes() const {
    std::size_t bytes = key.size();
    for (const std::string& text : texts)
        bytes += text.size();
    return bytes;
}

RowWriter::RowWriter(RowExpressions* expressions, const OnRow& on_row, const OnGone& on_gone)
    : expressions_(expressions), on_row_(on_row), on_gone_(on_gone) {
    if (expressions_ != nullptr) expressions_->clear();  // what an error left
}

Status RowWriter::write(std::string_view key, const std::vector<Value>& row) {
    if (expressions_ == nullptr) return on_row_(key, row);
    expressions_->add(row);
    OwnedRow& pending = pending_.emplace_back(OwnedRow{std::string(key), row, {}});
    pending.own_texts();
    bytes_ += pending.bytes();
    if (expressions_->rows() < judged_rows_max && expressions_->bytes() + bytes_ < judged_bytes_max) return {};
    return flush();
}

// Whether the table has a row that fails is not known: it is taken out all the same.
Status RowWriter::flush() {
    if (pending_.empty()) return {};
    TRY(expressions_->evaluate([this](std::size_t i, bool passes, std::span<const Value> computed) {
        OwnedRow& row = pending_[i];
        if (!passes) return on_gone_(row.key);
        row.values.insert(row.values.end(), computed.begin(), computed.end());
        return on_row_(row.key, row.values);
    }));
    pending_.clear();
    bytes_ = 0;
    return {};
}

}  // namespace weir::stream::detail
