#include "query/sent_rows.h"

#include "base/wire.h"
#include "query/row_source.h"
#include "query/wire.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t frame_head_bytes = sizeof(le32) + 1;

std::string_view frame_body(std::string_view frame) {
    return frame.substr(std::min(frame.size(), frame_head_bytes));
}

class BytesSink final : public ResultSink {
  public:
    bool columns(const std::vector<QueryColumn>& columns) override {
        columns_ = columns;
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        ++rows_;
        return std::ranges::all_of(values, [this](const store::Value& value) { return add(value); });
    }
    bool part(const RowPart& part) override {
        if (part.begins && part.column == 0) ++rows_;
        if (part.begins) large_ = own(part.value);
        if (!part.begins) large_.text += part.value.text;
        return !part.ends || add(borrow(large_));
    }

    bool is_too_large() const { return memory_ > sent_rows_bytes_max; }
    std::string finish(const QuerySummary& summary) const {
        std::string bytes;
        WireWriter out(bytes);
        out.bytes(columns_frame(columns_));
        out.bytes(done_frame(summary.applied_index, summary.truncated, summary.warnings, false, summary.identities));
        out.u32(rows_);
        out.raw(values_);
        return bytes;
    }

  private:
    bool add(const store::Value& value) {
        memory_ += sizeof(OwnedValue) + value.text.size();
        WireWriter out(values_);
        if (!is_too_large()) put_value(out, value);
        return !is_too_large();
    }

    std::vector<QueryColumn> columns_;
    std::string values_;
    OwnedValue large_;
    std::uint32_t rows_ = 0;
    std::size_t memory_ = 0;
};

class TableSink final : public ResultSink {
  public:
    explicit TableSink(TableRows& table) : table_(table) {}
    bool columns(const std::vector<QueryColumn>& columns) override {
        if (!table_.columns.empty()) return table_.columns.size() == columns.size();
        for (const QueryColumn& column : columns)
            table_.columns.emplace_back(column.name, column.type);
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        std::vector<OwnedValue>& kept = table_.rows.emplace_back(values.size());
        std::ranges::transform(values, kept.begin(), own);
        return true;
    }

  private:
    TableRows& table_;
};

}  // namespace

std::size_t memory_of(const std::vector<TableRows>& tables) {
    std::size_t bytes = 0;
    for (const TableRows& table : tables)
        for (const auto& row : table.rows)
            for (const OwnedValue& value : row)
                bytes += sizeof(OwnedValue) + value.text.size();
    return bytes;
}

std::string encode_query(const QueryRequest& request) {
    return query_frame(request);
}

Result<QueryRequest> decode_query(std::string_view bytes) {
    return read_query(frame_body(bytes));
}

Result<std::string> run_to_bytes(Pool& pool, const QueryRequest& request) {
    BytesSink sink;
    const Result<QuerySummary> summary = pool.run(request, sink);
    if (sink.is_too_large())
        return Error{
            Errc::too_large,
            "more than 64 MiB of rows would travel between shards; ask for fewer rows, or send the query to /v1/sql"};
    return sink.finish(TRY(Result<QuerySummary>(summary)));
}

Result<QuerySummary> replay_rows(std::string_view bytes, ResultSink& sink) {
    WireReader in(bytes);
    const std::vector<QueryColumn> columns = TRY(read_columns(frame_body(in.bytes())));
    Done done = TRY(read_done(frame_body(in.bytes())));
    QuerySummary summary{done.applied, done.truncated, 0, std::move(done.warnings), std::move(done.identities)};
    RowsReader rows(in.take(in.left()), columns.size());
    std::vector<store::Value> values;
    for (bool is_wanted = sink.columns(columns); is_wanted; is_wanted = sink.row(values)) {
        if (!TRY(rows.next(values))) return summary;
        ++summary.rows;
    }
    return Error{Errc::cancelled, "the query was stopped"};
}

Status append_rows(std::string_view bytes, TableRows& table) {
    TableSink sink(table);
    const Result<QuerySummary> read = replay_rows(bytes, sink);
    if (read) table.identities = read.value().identities;
    if (read) return {};
    if (read.error().code != Errc::cancelled) return read.error();
    return make_error(Errc::conflict, table.name,
                      " has other columns in another shard: upgrade all nodes to one version");
}

}  // namespace weir::query
