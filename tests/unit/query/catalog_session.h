// Queries as a worker runs them, in this process: names from the catalog, the reader, rows as text.
#pragma once

#include "small_shard.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::query::test {

struct TextSink final : store::RowSink {
    bool columns(const std::vector<store::ResultColumn>& columns) override {
        for (const auto& column : columns)
            types += (types.empty() ? "" : ",") + column.declared_type;
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        rows += (rows.empty() ? "" : ";") + shown(values);
        return true;
    }
    std::string types, rows;
};

class Session {
  public:
    explicit Session(SmallShard& shard) : Session(shard, shard.disk()) {}
    Session(SmallShard& shard, os::Disk& disk)
        : reader_(store::Reader::open(shard.dir() + "/view.db", [] { return std::int64_t{0}; }).value()),
          catalog_(*reader_, disk, shard.dir(), {}) {}

    // Rows, or "error_name: detail".
    std::string run(const std::string& text) {
        reader_->set_clock({0, append_ms});
        must(reader_->begin_snapshot());
        auto result = in_snapshot(text);
        reader_->end_snapshot();
        reader_->clear_names();
        return result ? result.value() : std::string(errc_name(result.error().code)) + ": " + result.error().detail;
    }
    // How `text` would be run: rows of SQLite's plan.
    std::string plan(const std::string& text) {
        plans_ = true;
        const std::string rows = run(text);
        plans_ = false;
        return rows;
    }
    CatalogReader& catalog() { return catalog_; }
    std::vector<TableRows> server_tables;  // what comes with a query
    store::ReadLimits limits;
    std::int64_t append_ms = 1'000;

  private:
    Result<std::string> in_snapshot(const std::string& text) {
        QueryRequest request;
        request.tables = server_tables;
        request.leader = "n7";
        TRY(catalog_.begin(request));
        const auto query = TRY(sql::rewrite_query(text, [this](std::string_view name) { return catalog_.find(name); }));
        TRY(catalog_.add_tables(query.tables));
        TRY(catalog_.keep_joined_views(query.sql, {}));
        TextSink sink;
        TRY(reader_->run((plans_ ? "EXPLAIN QUERY PLAN " : "") + query.sql, {}, limits, sink));
        return sink.rows;
    }
    std::unique_ptr<store::Reader> reader_;
    CatalogReader catalog_;
    bool plans_ = false;
};

}  // namespace weir::query::test
