// The table that a PostgreSQL source keeps current. Changes alone are not enough for that: an UPDATE omits large values
// that it left unchanged, and TRUNCATE and a copy do not say which rows are gone. So this reads the table's own rows.
//
// Errors: unsupported (the table does not fit PostgreSQL's), and those of Job. Owner: the connector's thread.
#pragma once

#include "connect/worker/job.h"
#include "query/view_rows.h"
#include "record/columns.h"
#include "record/json.h"
#include "target/postgres_reader.h"

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace weir::connect {

// Rows that are given here are JSON objects. Members are "name":value, one for each of the source's columns.
using Members = std::vector<std::string>;

class Mirror {
  public:
    // `flush` stores the lines that the source has collected.
    Mirror(Job& job, record::StreamPtr table, std::function<Status()> flush);
    Status open(const target::PostgresTable& source);

    const record::Column* column_for(const std::string& name) const;  // null: the table leaves it out
    std::string warning(const target::PostgresTable& source) const;   // of columns that only one side has

    // Each change that is written must be told. `row` empty: it was deleted.
    void note_change(const std::string& key, const Members& row);
    // Fills the empty members with the values that the row of `key` has.
    Status complete(const std::string& key, const std::vector<target::PostgresColumn>& columns, Members& row);

    Status begin_copy();
    void note_copied(std::string_view row);
    // Gives `write` a deletion for each row that was not noted since begin_copy(), or for each row if no copy runs.
    Status delete_others(const std::function<Status(std::string_view)>& write);

  private:
    Status settle();
    void forget_recent();
    std::string row_key(std::string_view row);
    std::string member_of(const record::Column& column, const std::vector<store::Value>& values) const;

    Job& job_;
    const record::StreamPtr table_;
    const std::function<Status()> flush_;
    std::unique_ptr<query::ViewRows> rows_;
    query::ViewShape shape_;
    record::JsonDecoder decoder_;
    record::ColumnBatch decoded_;
    std::string padded_;
    // The latest rows, from the first unchanged value on. Without them, each such UPDATE would wait for the last one.
    std::unordered_map<std::string, Members> recent_;
    std::size_t recent_bytes_ = 0;
    bool keeps_recent_ = false;
    bool is_settled_ = false;         // view.db has all changes, except those of recent_
    bool had_rows_ = true;            // when the copy began
    std::deque<std::size_t> copied_;  // hashes of keys; at most 80 MB for the largest table
};

}  // namespace weir::connect
