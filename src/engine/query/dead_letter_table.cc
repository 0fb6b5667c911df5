// The table {stream}_dead_letters (stream_table.h).
#include "base/limits.h"
#include "definitions/tables.h"
#include "query/partition_reads.h"
#include "query/scan_range.h"
#include "query/stream_table.h"
#include "record/batch.h"
#include "record/event_fields.h"
#include "record/json.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

using store::Value;

// A line that was too large may have 64 MiB, of which a query takes 16 in a row: one such line must not end every query
// that reads the others. The message tells its size, the log has its bytes.
constexpr std::size_t raw_bytes_max = 15 * limits::mib;

enum Column : int {
    column_id,
    column_partition,
    column_offset,
    column_received_at,
    column_reason,
    column_column_name,
    column_message,
    column_raw,
    column_content_type,
    column_key,
    column_headers
};

class DeadLetterScan final : public store::Scan {
  public:
    // `log`: none if the range is empty.
    DeadLetterScan(std::optional<PartitionRecords> log, IntegerRange offsets)
        : log_(std::move(log)), offsets_(offsets) {}

    Result<bool> next() override {
        const record::Record* const found = log_ ? TRY(log_->first_in(offsets_.least, offsets_.greatest + 1)) : nullptr;
        if (found == nullptr) {
            log_.reset();
            return false;
        }
        record_ = *found;
        offsets_.least = record_.offset + 1;
        reason_ = column_name_ = message_ = content_type_ = Value::null();
        for (const record::Header& header : TRY(record::read_headers(record_.headers))) {
            if (header.key == apply::dead_header_reason) reason_ = Value::of(header.value);
            if (header.key == apply::dead_header_column) column_name_ = Value::of(header.value);
            if (header.key == apply::dead_header_message) message_ = Value::of(header.value);
            if (header.key == apply::dead_header_content_type) content_type_ = Value::of(header.value);
        }
        return true;
    }

    Value column(int index) override {
        switch (static_cast<Column>(index)) {
            case column_id:
            case column_offset:
                return Value::of(record_.offset);
            case column_partition:
                return Value::of(std::int64_t{dead_letter_partition});
            case column_received_at:
                return Value::of(record_.timestamp_ms);
            case column_reason:
                return reason_;
            case column_column_name:
                return column_name_.text.empty() ? Value::null() : column_name_;
            case column_message:
                return message_;
            case column_raw:
                if (!record_.has_value || record_.value.size() > raw_bytes_max) return Value::null();
                return text_or_blob(record_.value);
            case column_content_type:
                return content_type_;
            case column_key:
                return record_.has_key ? text_or_blob(record_.key) : Value::null();
            case column_headers:
                sent_headers_ = record::headers_json(record::find_header(record_.headers, "headers"));
                return Value::of(sent_headers_);
        }
        return Value::null();
    }

    std::int64_t row_id() override { return record_.offset; }

  private:
    std::optional<PartitionRecords> log_;
    IntegerRange offsets_;  // that are left
    record::Record record_;
    std::string sent_headers_;
    Value reason_, column_name_, message_, content_type_;
};

class DeadLetterTable final : public store::TableSource {
  public:
    DeadLetterTable(os::Disk& disk, std::string dir, log::ReadBound bound, bool aside)
        : disk_(disk), dir_(std::move(dir)), bound_(bound), aside_(aside) {}

    const std::vector<store::SourceColumn>& columns() const override { return dead_letter_columns(); }
    bool can_prune(int column, store::Comparison) const override {
        return column == column_id || column == column_offset || column == column_received_at;
    }

    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>&,
                                                   const std::vector<store::Constraint>& constraints) override {
        IntegerRange offsets{bound_.start_offset, bound_.end_offset - 1}, times;
        for (const store::Constraint& constraint : constraints)
            (constraint.column == column_received_at ? times : offsets).narrow(constraint.op, constraint.value);
        std::optional<PartitionRecords> reader;
        if (!offsets.empty() && !times.empty()) {
            const log::ReadRange range{offsets.least, offsets.greatest + 1, times.least, times.greatest, aside_};
            reader = TRY(PartitionRecords::open(disk_, dir_, bound_, range));
        }
        return std::unique_ptr<store::Scan>(std::make_unique<DeadLetterScan>(std::move(reader), offsets));
    }

    std::int64_t estimated_rows() const override { return bound_.end_offset - bound_.start_offset; }

  private:
    os::Disk& disk_;
    std::string dir_;
    log::ReadBound bound_;
    bool aside_;
};

}  // namespace

const std::vector<store::SourceColumn>& dead_letter_columns() {
    static const std::vector<store::SourceColumn> columns = {
        {"id", "INTEGER"},        {"partition", "INTEGER"}, {"offset", "INTEGER"},     {"received_at", "TIMESTAMP"},
        {"reason", "TEXT"},       {"column_name", "TEXT"},  {"message", "TEXT"},       {"raw", "TEXT"},
        {"content_type", "TEXT"}, {"_key", "TEXT", true},   {"_headers", "JSON", true}};
    return columns;
}

std::shared_ptr<store::TableSource> make_dead_letter_table(os::Disk& disk, std::string dir, log::ReadBound bound,
                                                           bool aside) {
    return std::make_shared<DeadLetterTable>(disk, std::move(dir), bound, aside);
}

}  // namespace weir::query
