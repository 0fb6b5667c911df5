#include "apply/names.h"

#include "base/limits.h"
#include "definitions/registry.h"

#include <utility>

namespace weir::apply {
namespace {

std::size_t counted_as(log::ObjectKind kind) {
    return kind == log::ObjectKind::stream ? 0 : 1;
}

}  // namespace

const CatalogRecord* Names::find(const std::string& name) const {
    const auto named = by_name_.find(name);
    return named == by_name_.end() ? nullptr : &entries_.at(named->second.back());
}

std::size_t Names::count(const std::string& name) const {
    const auto named = by_name_.find(name);
    return named == by_name_.end() ? 0 : named->second.size();
}

std::vector<Definitions::Loose> Names::loose() const {
    std::vector<Definitions::Loose> all;
    all.reserve(loose_.size());
    for (const ObjectId id : loose_) {
        const CatalogRecord& entry = entries_.at(id);
        all.push_back({id, entry.kind, entry.name, entry.statement, entry.was_defined});
    }
    return all;
}

Status Names::check_limits(const log::CatalogPut& put) const {
    const bool is_stream = put.kind == log::ObjectKind::stream;
    const std::size_t present = counts_[counted_as(put.kind)];
    if (find(put.name) == nullptr && present >= (is_stream ? limits::streams_max : limits::views_max)) {
        return make_error(Errc::too_large, "there are ", present, is_stream ? " streams" : " views",
                          ", which is the limit for one server: drop some first");
    }
    if (is_stream) TRY(check_definition_bytes(put.statement.size(), 0));
    return check_share(put);
}

// One faulty sender must not use up the streams of all.
Status Names::check_share(const log::CatalogPut& put) const {
    if (put.owner.empty()) return {};
    constexpr std::size_t count_max = limits::streams_max / shares, bytes_max = limits::definitions_bytes_max / shares;
    std::size_t count = 0, bytes = put.statement.size();
    for (const auto& [id, record] : entries_) {
        if (record.owner != put.owner) continue;
        ++count;
        bytes += record.statement.size();
    }
    if (count < count_max && bytes <= bytes_max) return {};
    return make_error(Errc::too_large, "API key ", put.owner, " has created ", count, " streams, and a key's share is ",
                      count_max, " with ", bytes_max / limits::mib, " MiB of SQL: ask an admin to create ", put.name,
                      ", or to drop others");
}

// Each costs several times its text in memory: columns, their paths, expressions.
Status Names::check_definition_bytes(std::size_t more, std::size_t less) const {
    if (more <= less || definition_bytes_ + more - less <= limits::definitions_bytes_max) return {};
    return make_error(Errc::too_large, "the definitions of all streams are limited to ",
                      limits::definitions_bytes_max / limits::mib,
                      " MiB of SQL together: drop some first, or declare fewer columns");
}

// The second entry of a CREATE may be proposed by several nodes. One that comes after a DROP must not undo it.
Status Names::check_awaited(ObjectId id, const std::string& name) const {
    const auto entry = entries_.find(id);
    if (id.is_null() || (entry != entries_.end() && !entry->second.was_defined)) return {};
    return make_error(Errc::conflict, name, " was dropped concurrently");
}

void Names::mark_defined(ObjectId id) {
    const auto entry = entries_.find(id);
    if (entry != entries_.end() && !std::exchange(entry->second.was_defined, true)) changed_.push_back(id);
}

void Names::put(ObjectId id, CatalogRecord record) {
    restore(id, std::move(record));
    loose_.insert(id);
    changed_.push_back(id);
}

void Names::restore(ObjectId id, CatalogRecord record) {
    ++counts_[counted_as(record.kind)];
    by_name_[record.name].push_back(id);
    entries_[id] = std::move(record);
}

// What replaced it has the name; what was to replace another and could not gives it back.
void Names::release_name(ObjectId id) {
    const auto named = by_name_.find(entries_.at(id).name);
    std::erase(named->second, id);
    if (named->second.empty()) by_name_.erase(named);
}

void Names::drop(ObjectId id) {
    release_name(id);
    --counts_[counted_as(entries_.at(id).kind)];
    entries_.erase(id);
    loose_.erase(id);
}

void Names::rename(ObjectId id, const std::string& name, const std::string& statement) {
    release_name(id);
    CatalogRecord& record = entries_.at(id);
    record.name = name;
    record.statement = statement;
    by_name_[name].push_back(id);
    changed_.push_back(id);
}

void Names::set_loose(ObjectId id, bool is_loose) {
    if (is_loose && contains(id))
        loose_.insert(id);
    else
        loose_.erase(id);
}

Status Names::collect(stream::StateChanges& changes) {
    for (const ObjectId id : changed_)
        if (contains(id)) TRY(changes.add({object_key('c', id), entries_.at(id).encode()}));
    changed_.clear();
    return {};
}

}  // namespace weir::apply
