// Queries that users keep under a name: definitions that nothing hangs on. Entries of the catalog's shard bring them.
#include "apply/applier.h"
#include "apply/tables.h"
#include "base/limits.h"

#include <utility>

namespace weir::apply {
namespace {

std::size_t bytes_of(const std::string& name, const QueryRecord& query) {
    return name.size() + query.sql.size() + query.description.size();
}

}  // namespace

Status Applier::recover_queries() {
    Status status;
    TRY(state_.scan("q", [&](std::string_view key, std::string_view value) {
        auto record = QueryRecord::decode(value);
        if (!record) {
            status = std::move(record).error();
            return false;
        }
        std::string name(key.substr(1));
        query_bytes_ += bytes_of(name, record.value());
        queries_[std::move(name)] = std::move(record).value();
        return true;
    }));
    return status;
}

Status Applier::save_query(const log::SaveQuery& query, std::int64_t append_ms) {
    const auto known = queries_.find(query.name);
    if (known == queries_.end() && queries_.size() >= limits::saved_queries_max) {
        return Error{Errc::too_large, "there are " + std::to_string(queries_.size()) +
                                          " saved queries, which is the limit: drop some first"};
    }
    QueryRecord record{query.sql, query.description, append_ms, append_ms};
    std::size_t bytes = query_bytes_ + bytes_of(query.name, record);
    if (known != queries_.end()) {
        record.created_at_ms = known->second.created_at_ms;
        bytes -= bytes_of(query.name, known->second);
    }
    if (bytes > limits::saved_queries_bytes_max)
        return Error{Errc::too_large, "all saved queries together are limited to 8 MiB: drop some first"};
    query_bytes_ = bytes;
    queries_changed_.insert(query.name);
    if (writes_rows()) {
        row_changes_.push_back([this, name = query.name, record]() -> Status {
            auto put = TRY(database_->prepare("INSERT OR REPLACE INTO _queries VALUES (?1, ?2, ?3, ?4, ?5)"));
            put->bind(1, store::Value::of(std::string_view(name)));
            put->bind(2, store::Value::of(std::string_view(record.sql)));
            put->bind(3, store::Value::of(std::string_view(record.description)));
            put->bind(4, store::Value::of(record.created_at_ms));
            put->bind(5, store::Value::of(record.updated_at_ms));
            TRY(put->step());
            return {};
        });
    }
    queries_[query.name] = std::move(record);
    return {};
}

Status Applier::drop_query(const std::string& name) {
    const auto known = queries_.find(name);
    if (known == queries_.end()) return Error{Errc::not_found, "there is no saved query named " + name};
    query_bytes_ -= bytes_of(name, known->second);
    queries_.erase(known);
    queries_changed_.insert(name);
    if (writes_rows()) {
        row_changes_.push_back([this, name]() -> Status {
            auto remove = TRY(database_->prepare("DELETE FROM _queries WHERE name = ?1"));
            remove->bind(1, store::Value::of(std::string_view(name)));
            TRY(remove->step());
            return {};
        });
    }
    return {};
}

// For a checkpoint: those that changed since the last one, as they are now.
Status Applier::collect_queries(stream::StateChanges& changes) {
    for (const std::string& name : queries_changed_) {
        const auto query = queries_.find(name);
        if (query == queries_.end())
            TRY(changes.add({query_key(name), std::nullopt}));
        else
            TRY(changes.add({query_key(name), query->second.encode()}));
    }
    queries_changed_.clear();
    return {};
}

}  // namespace weir::apply
