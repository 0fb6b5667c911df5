// The query of a user's alert.
#include "alert/detail/job.h"
#include "base/encodings.h"
#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "record/exact_number.h"
#include "record/time.h"
#include "statement/execute.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace weir::alert {
namespace {

constexpr std::int64_t message_rows_max = 10;
constexpr std::size_t message_rows_bytes_max = 2048, value_bytes_max = 200, text_bytes_max = 1000;

std::string shortened(std::string_view text, std::size_t bytes_max) {
    return concat(cut_utf8(text, bytes_max), text.size() > bytes_max ? "..." : "");
}

OrderedJson json_value(const store::Value& value, const std::string& column_type) {
    switch (value.type) {
        case store::ValueType::integer:
            if (column_type == "TIMESTAMP") return record::format_rfc3339(value.integer);
            return column_type == "BOOLEAN" ? OrderedJson(value.integer != 0) : OrderedJson(value.integer);
        case store::ValueType::real:
            return value.real;
        case store::ValueType::text:
            if (const auto number =
                    record::DecimalType::named(column_type) ? record::ExactNumber::parse(value.text) : std::nullopt;
                number && number->survives_as_real())
                return number->real();
            return shortened(value.text, value_bytes_max);
        case store::ValueType::blob:
            return shortened(to_base64(value.text.substr(0, value_bytes_max)), value_bytes_max);
        case store::ValueType::null:
            break;
    }
    return {};
}

// Keeps as much of a result as a message has room for.
class FirstRows final : public query::ResultSink {
  public:
    explicit FirstRows(const std::atomic<bool>& is_stopping) : is_stopping_(is_stopping) {}

    bool columns(const std::vector<query::QueryColumn>& all) override {
        columns_ = all;
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        OrderedJson object = OrderedJson::object();
        text_ += text_.empty() ? "" : "\n";
        for (std::size_t i = 0; i < values.size(); ++i) {
            const OrderedJson& value = object[columns_[i].name] = json_value(values[i], columns_[i].type);
            text_ += printable((i == 0 ? "" : ", ") + columns_[i].name + '=' +
                               (value.is_string() ? value.get<std::string>() : json_text(value)));
        }
        bytes_ += json_text(object).size();
        if (bytes_ <= message_rows_bytes_max) rows_.push_back(std::move(object));
        return true;
    }
    bool part(const query::RowPart& piece) override {
        if (piece.column == 0 && piece.begins) text_ += text_.empty() ? "(a large row)" : "\n(a large row)";
        return true;
    }
    bool wanted() override { return !is_stopping_; }

    Finding finding(bool has_more) const {
        return {"", shortened(text_, text_bytes_max) + (has_more ? "\n(and more rows)" : ""), "", json_text(rows_)};
    }

  private:
    const std::atomic<bool>& is_stopping_;
    std::vector<query::QueryColumn> columns_;
    std::string text_;
    OrderedJson rows_ = OrderedJson::array();
    std::size_t bytes_ = 0;
};

Result<query::QuerySummary> run_as_author(const Parts& parts, const Definition& definition, std::string text,
                                          query::Pool& pool, FirstRows& sink) {
    auth::Caller author;
    author.peer = "alert " + definition.said.name;
    author.name = definition.key;
    author.role = auth::Role::reader;  // every reader can see the rows in sys.alerts
    author.streams = definition.scope;
    author.only_reads = true;
    statement::Request request{std::move(text)};
    request.rows_max = message_rows_max;
    request.arrived_us = parts.statements.clock.monotonic_us();
    request.pool = &pool;
    request.worst_health = catalog::Health::incomplete;  // on rows that no longer change it would stay quiet for good
    return statement::execute(parts.statements, author, request, sink).summary;
}

}  // namespace

Findings check_query(const Parts& parts, const Definition& definition, const std::atomic<bool>& is_stopping) {
    FirstRows sink(is_stopping);
    const auto summary = run_as_author(parts, definition, definition.said.query, parts.slot, sink);
    if (summary && summary.value().rows == 0) return std::vector<Finding>();
    if (summary) return std::vector{sink.finding(summary.value().truncated)};
    const Error& error = summary.error();
    if (is_stopping || error.code == Errc::building || error.code == Errc::shutting_down) return std::nullopt;
    return std::vector{Finding{"", "The query failed: " + shortened(error.detail, text_bytes_max), "", "[]", true}};
}

Status compile_query(const Parts& parts, const Definition& definition) {
    const std::string explain = "EXPLAIN QUERY PLAN ";
    FirstRows sink(parts.statements.stopping);
    const auto summary =
        run_as_author(parts, definition, explain + definition.said.query, parts.statements.own_queries, sink);
    if (summary || summary.error().code == Errc::building) return {};
    Error error = summary.error();
    if (error.position >= 0)
        error.position += definition.said.query_position - static_cast<std::int64_t>(explain.size());
    return error;
}

}  // namespace weir::alert
