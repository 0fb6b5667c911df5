// One who asks a Pool in a test: what came back as text, and hooks at the moments that matter.
#pragma once
#include "query/pool.h"
#include "small_shard.h"
#include "support/paths.h"

#include <algorithm>
#include <fstream>
#include <functional>
#include <string>
#include <unistd.h>
#include <vector>

namespace weir::query::test {

// `a;b`: a row; `a;b`, `c;d`: the first twenty.
struct Sink final : ResultSink {
    bool columns(const std::vector<QueryColumn>& columns) override {
        for (const auto& column : columns)
            names += (names.empty() ? "" : ",") + column.name + ":" + column.type;
        columns_ = columns.size();
        return !stop_at_columns;
    }
    bool row(const std::vector<store::Value>& values) override {
        ++count;
        if (count <= 20) rows += (rows.empty() ? "" : ";") + shown(values);
        return !on_row || on_row();
    }
    // A value's slices, put together again.
    bool part(const RowPart& part) override {
        if (part.begins) row_.push_back({part.value.type, part.value.integer, part.value.real, ""});
        row_.back().text += part.value.text;
        longest_part = std::max(longest_part, part.value.text.size());
        if (!part.ends || part.column + 1 < columns_) return true;
        std::vector<store::Value> values;
        for (const OwnedValue& value : row_)
            values.push_back({value.type, value.integer, value.real, value.text});
        const bool goes_on = row(values);
        row_.clear();
        return goes_on;
    }
    bool wanted() override { return !is_wanted || is_wanted(); }
    std::string names, rows;
    std::int64_t count = 0;
    bool stop_at_columns = false;
    std::function<bool()> is_wanted;
    std::function<bool()> on_row;  // false: no more
    std::size_t longest_part = 0;

  private:
    std::size_t columns_ = 0;
    std::vector<OwnedValue> row_;
};

inline PoolOptions options_for(const std::string& dir) {
    PoolOptions options;
    options.program = weir::test::worker_program();
    options.shard_dir = dir;
    options.worker_memory_bytes = 128ull << 20;
    return options;
}

// `timeout_ms`: a minute, which no test waits for; a machine under load may need some of it.
inline QueryRequest request_for(const std::string& sql, std::int64_t timeout_ms = 60'000) {
    QueryRequest request;
    request.sql = sql;
    request.timeout_ms = timeout_ms;
    request.now_ms = 1'000'000;
    return request;
}

// The rows, or the name of the error.
inline std::string run(Pool& pool, const QueryRequest& request) {
    Sink sink;
    auto summary = pool.run(request, sink);
    return summary ? sink.rows : std::string(errc_name(summary.error().code));
}
inline std::string run(Pool& pool, const std::string& sql) {
    return run(pool, request_for(sql));
}

// The processes that this one started and has not reaped.
inline std::vector<pid_t> children() {
    std::vector<pid_t> out;
    std::ifstream file("/proc/self/task/" + std::to_string(::getpid()) + "/children");
    for (pid_t pid = 0; file >> pid;)
        out.push_back(pid);
    return out;
}

}  // namespace weir::query::test
