// The table that a PostgreSQL source keeps current. Changes alone are not enough for that: an UPDATE omits large values
// that it left unchanged, and TRUNCATE and a copy do not say which rows are gone. So this reads the table's own rows.
//
// Errors: unsupported (the table does not fit PostgreSQL's), and those of Job. Owner: the connector's thread.
#pragma once

#include "apply/table_key.h"
#include "base/limits.h"
#include "connect/worker/job.h"
#include "connect/worker/readers.h"
#include "intake/lines.h"
#include "query/view_rows.h"
#include "record/columns.h"
#include "record/json.h"
#include "record/json_string.h"
#include "target/postgres_reader.h"
#include "target/values.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::connect {

// Rows that are given here are JSON objects. Members are "name":value, one for each of the source's columns.
using Members = std::vector<std::string>;

class Mirror {
  public:
    // `flush` stores the lines that the source has collected.
    Mirror(Job& job, record::StreamPtr table, std::function<Status()> flush)
        : job_(job), table_(std::move(table)), flush_(std::move(flush)) {}

    Status open(const target::PostgresTable& source) {
        const auto misfit = [this](const std::string& why) {
            return make_error(Errc::unsupported, "table ", table_->name, " cannot be a mirror: ", why);
        };
        for (const record::Column& column : columns_of_rows())
            if (column.path.size() != 1) return misfit("its column " + column.name + " must read a whole column");
        std::string names;
        std::size_t count = 0, found = 0;
        for (const target::PostgresColumn& key : source.columns) {
            if (!key.is_key) continue;
            names += (count++ == 0 ? "" : ", ") + key.name;
            const record::Column* const own = column_for(key.name);
            if (own == nullptr || std::ranges::count(table_->primary_key, own - table_->schema.columns.data()) == 0)
                continue;
            found++;
            const std::string type = target::mirrored_type(key);
            // The key of an exact DECIMAL keeps all digits, whatever its type says.
            const bool is_whole = own->is_exact() && (key.type_name == "numeric" || type == "INTEGER");
            if (own->written_type() != record::ColumnType::text && !is_whole &&
                (own->declared_type() != type || own->loses_digits()))
                return misfit(
                    concat("its key column ", own->name, " must be ", type, ", or different keys could become one"));
        }
        if (count == 0) return misfit(source.name + " has no primary key. Add one, or read it into a stream");
        if (found != count || table_->primary_key.size() != count) return misfit("its key must be (" + names + ")");
        if (rows_ == nullptr) rows_ = TRY(query::ViewRows::open(*job_.disk, job_.shard_dir));
        shape_ = TRY(rows_->shape(table_->name));
        return {};
    }

    // Null: the table leaves it out.
    const record::Column* column_for(const std::string& name) const {
        for (const record::Column& column : columns_of_rows())
            if (column.path.size() == 1 && column.path[0].name == name) return &column;
        return nullptr;
    }

    // Names the columns that only one side has, and those that hold a value less exactly than PostgreSQL does.
    std::string warning(const target::PostgresTable& source) const {
        std::string text;
        for (const target::PostgresColumn& column : source.columns)
            if (column_for(column.name) == nullptr)
                text += concat("column ", column.name, " is left out, because ", table_->name, " lacks it; ");
        for (const record::Column& column : columns_of_rows())
            if (std::ranges::count(source.columns, column.path[0].name, &target::PostgresColumn::name) == 0)
                text += "column " + column.name + " gets no values from PostgreSQL; ";
        for (const target::PostgresColumn& column : source.columns) {
            const bool is_number = column.type_name == "numeric";
            const record::Column* const own = column_for(column.name);
            if (own == nullptr || (!is_number && target::mirrored_type(column) != "TIMESTAMP(6)")) continue;
            if (own->loses_digits())
                text += concat("column ", own->name, " keeps ", is_number ? "about 15 digits" : "milliseconds",
                               ", until the table is created again; ");
            // A masked column has to be TEXT.
            const bool is_masked = std::ranges::count(table_->schema.masks, own->path, &record::Mask::path) > 0;
            if (column.is_key && !is_masked && own->declared_type() == "TEXT")
                text += "column " + own->name + " compares as text, until the table is created again; ";
        }
        return text;
    }

    // Each change that is written must be told. `row` empty: it was deleted.
    void note_change(const std::string& key, const Members& row) {
        if (!keeps_recent_ || recent_bytes_ > recent_bytes_max) return forget_recent();
        recent_[key] = row;
        recent_bytes_ += key.size() + 2 * sizeof(Members) + row.size() * sizeof(std::string);
        for (const std::string& member : row)
            recent_bytes_ += member.size();
    }

    // Fills the empty members with the values that the row of `key` has.
    Status complete(const std::string& key, const std::vector<target::PostgresColumn>& columns, Members& row) {
        keeps_recent_ = true;
        if (const auto recent = recent_.find(key); recent != recent_.end()) {
            for (std::size_t c = 0; c < std::min(row.size(), recent->second.size()); c++)
                if (row[c].empty()) row[c] = recent->second[c];
        } else {
            if (!is_settled_) TRY(settle());
            const std::string stored = TRY(row_key(key));
            TRY(rows_->rows(shape_, {stored}, [&](std::string_view, const std::vector<store::Value>* values) {
                for (std::size_t c = 0; c < row.size() && values != nullptr; c++)
                    if (row[c].empty()) row[c] = member_of(*column_for(columns[c].name), *values);
                return true;
            }));
        }
        if (std::ranges::none_of(row, &std::string::empty)) return {};
        return make_error(Errc::unsupported, "PostgreSQL has changed a part of the row ", TRY(masked(key)),
                          ", which table ", table_->name, " does not have. To copy all rows again: RESUME SOURCE ",
                          job_.definition.said.name, " FROM BEGINNING");
    }

    Status begin_copy() {
        TRY(settle());
        had_rows_ = false;
        TRY(rows_->page(shape_, true, "", [this](std::string_view, const std::vector<store::Value>*) {
            had_rows_ = true;
            return false;
        }));
        return {};
    }

    Status note_copied(std::string_view row) {
        if (had_rows_) copied_.push_back(std::hash<std::string>()(TRY(row_key(row))));
        return {};
    }

    // Gives `write` a deletion for each row that was not noted since begin_copy(), or for each row if no copy runs.
    Status delete_others(const std::function<Status(std::string_view)>& write) {
        const bool has_others = std::exchange(had_rows_, true);
        if (has_others) TRY(settle());
        std::ranges::sort(copied_);
        std::string after;
        for (bool goes_on = has_others; goes_on;) {
            std::vector<std::string> deletions;
            const auto on_row = [&](std::string_view key, const std::vector<store::Value>* values) {
                after = key;
                if (std::ranges::binary_search(copied_, std::hash<std::string>()(after))) return true;
                std::string& line = deletions.emplace_back("{");
                for (const int c : table_->primary_key)
                    line += member_of(table_->schema.columns[static_cast<std::size_t>(c)], *values) + ',';
                line += "\"_deleted\":true}";
                return deletions.size() < deletions_per_page;
            };
            TRY(rows_->page(shape_, after.empty(), std::string(after), on_row));
            goes_on = deletions.size() == deletions_per_page;
            for (const std::string& line : deletions)
                TRY(write(line));
        }
        copied_ = {};
        forget_recent();
        return {};
    }

  private:
    static constexpr std::size_t recent_bytes_max = 16 * limits::mib;
    static constexpr std::size_t deletions_per_page = 10'000;

    std::span<const record::Column> columns_of_rows() const {
        return std::span(table_->schema.columns).first(table_->schema.columns.size() - 1);  // without _deleted
    }

    Status settle() {
        TRY(flush_());
        TRY(job_.ask({Message::Kind::settle}));
        is_settled_ = true;
        return {};
    }

    void forget_recent() {
        if (!recent_.empty()) recent_.clear();
        recent_bytes_ = 0;
        is_settled_ = false;
    }

    Result<std::string> masked(std::string_view row) const {
        return intake::masked_event(table_->schema, job_.mask_secret, row);
    }

    // Returns the key under which the table stores a row of PostgreSQL.
    Result<std::string> row_key(std::string_view row) {
        std::string padded = TRY(masked(row));
        const std::size_t size = padded.size();
        padded.append(record::JsonDecoder::padding_bytes, ' ');
        decoded_.reset(table_->schema);
        decoder_.decode_stored(table_->schema, {std::string_view(padded).substr(0, size)}, decoded_);
        return apply::table_row_key(*table_, decoded_);
    }

    std::string member_of(const record::Column& column, const std::vector<store::Value>& values) const {
        const auto c = static_cast<std::size_t>(&column - table_->schema.columns.data());
        std::string member;
        record::append_json_string(column.path[0].name, member);
        target::append_json(member += ':', column_of(job_, column.name, record::type_name(column.written_type())).type,
                            values[c]);
        return member;
    }

    Job& job_;
    const record::StreamPtr table_;
    const std::function<Status()> flush_;
    std::unique_ptr<query::ViewRows> rows_;
    query::ViewShape shape_;
    record::JsonDecoder decoder_;
    record::ColumnBatch decoded_;
    // The latest rows, from the first unchanged value on. Without them, each such UPDATE would wait for the last one.
    std::unordered_map<std::string, Members> recent_;
    std::size_t recent_bytes_ = 0;
    bool keeps_recent_ = false;
    bool is_settled_ = false;         // view.db has all changes, except those of recent_
    bool had_rows_ = true;            // when the copy began
    std::deque<std::size_t> copied_;  // hashes of keys; at most 80 MB for the largest table
};

}  // namespace weir::connect
