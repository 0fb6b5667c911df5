#include "durable/object_store.h"

#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/wire.h"
#include "definitions/stored_sql.h"
#include "durable/checkpoint.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::apply {
namespace {

constexpr char object_prefix = 'k', apart_prefix = 'q';

// The kind of an object that has so many members. Errors: corrupt.
Result<const CatalogKind*> known_kind(std::string_view name, std::size_t members) {
    const CatalogKind* kind = find_catalog_kind(name);
    if (kind != nullptr && members <= kind->members.size()) return kind;
    return make_error(Errc::corrupt, "a catalog object of the kind ", name.substr(0, 40),
                      " was written by a newer version: upgrade Weirhouse on this node");
}

std::string encode_object(const CatalogKind& kind, const CatalogObject& object, bool is_apart) {
    std::string bytes;
    WireWriter out(bytes);
    for (std::size_t i = 0; is_apart && i < log::saved_query_members; i++)
        out.bytes(object.body[i]);
    out.i64(object.created_at_ms);
    out.i64(object.updated_at_ms);
    for (std::size_t i = 0; !is_apart && i < stored_members(kind, object.body); i++)
        out.bytes(object.body[i]);
    return bytes;
}

// `object` null: deletes the row.
Status write_object_row(store::Database& database, const ObjectName& name, const CatalogObject* object, bool is_apart) {
    // All four number their parameters alike: kind, name, created_at, updated_at, members.
    if (object == nullptr) {
        return database.run(is_apart ? "DELETE FROM _queries WHERE name = ?2"
                                     : "DELETE FROM _catalog_objects WHERE kind = ?1 AND name = ?2",
                            name.first, name.second);
    }
    const auto put = TRY(database.prepare(
        is_apart
            ? "INSERT OR REPLACE INTO _queries VALUES (?2, ?5, ?6, ?3, ?4)"
            : "INSERT OR REPLACE INTO _catalog_objects VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12)"));
    for (std::size_t i = 0; i < (is_apart ? log::saved_query_members : object->body.size()); i++) {
        if (object->body[i].empty() && !is_apart) continue;  // NULL, like members that are added later
        put->bind(5 + static_cast<int>(i), store::Value::of(object->body[i]));
    }
    return put->run(name.first, name.second, object->created_at_ms, object->updated_at_ms);
}

}  // namespace

std::size_t object_bytes(const ObjectName& name, const ObjectBody& body) {
    const std::optional<std::size_t> binding = binding_place(*find_catalog_kind(name.first));
    std::size_t bytes = name.second.size();
    for (std::size_t i = 0; i < body.size(); ++i)
        bytes += i == binding ? 0 : body[i].size();
    return bytes;
}

Result<NamedObject> decode_object(std::string_view key, std::string_view value) {
    const bool is_apart = key.starts_with(apart_prefix);
    const std::size_t kind_end = is_apart ? 0 : key.find('\0');
    CatalogObject object;
    WireReader in(value);
    for (std::size_t i = 0; is_apart && i < log::saved_query_members; i++)
        object.body.emplace_back(in.bytes());
    object.created_at_ms = in.i64();
    object.updated_at_ms = in.i64();
    while (!is_apart && in.ok() && !in.at_end() && object.body.size() < CatalogKind::members_max)
        object.body.emplace_back(in.bytes());
    if (!in.ok() || !in.at_end() || kind_end == std::string_view::npos)
        return Error{Errc::corrupt, "a catalog object's record in the checkpoint is malformed"};
    const CatalogKind* kind =
        TRY(known_kind(is_apart ? log::saved_query_kind_name : key.substr(1, kind_end - 1), object.body.size()));
    object.body.resize(kind->members.size());
    return NamedObject(ObjectName(kind->name, key.substr(kind_end + 1)),
                       std::make_shared<const CatalogObject>(std::move(object)));
}

Result<ObjectMap> read_objects(stream::StateReader& state) {
    ObjectMap objects;
    const auto add = [&objects](std::string_view key, std::string_view value) -> Status {
        objects.put(TRY(decode_object(key, value)));
        return {};
    };
    for (const char prefix : {object_prefix, apart_prefix})
        TRY(scan_state(state, std::string(1, prefix), add));
    return objects;
}

Status ObjectStore::recover(stream::StateReader& state, Format in_force) {
    (void)adopt(TRY(read_objects(state)), in_force);
    return {};
}

RowWrite ObjectStore::adopt(ObjectMap objects, Format in_force, const std::vector<std::string>& kinds) {
    format_ = in_force;
    objects_ = std::move(objects);
    snapshot_.reset();
    totals_.clear();
    std::vector<RowWrite> rows;
    for (const auto& [name, object] : objects_) {
        totals_[name.first].count++;
        totals_[name.first].bytes += object_bytes(name, object->body);
        if (std::ranges::count(kinds, name.first) > 0) rows.push_back(changed(name));
    }
    return [rows = std::move(rows)](store::Database& database) -> Status {
        for (const RowWrite& row : rows)
            TRY(row(database));
        return {};
    };
}

Result<RowWrite> ObjectStore::put(const log::ObjectPut& section, std::int64_t append_ms) {
    const CatalogKind* kind = TRY(known_kind(section.kind, section.body.size()));
    CatalogObject object{section.body, append_ms, append_ms};
    object.body.resize(kind->members.size());
    const ObjectName name{section.kind, section.name};
    const auto at = objects_.find(name);
    Total& total = totals_[section.kind];
    std::size_t others = total.count, bytes = total.bytes + object_bytes(name, object.body);
    const ObjectBody* present = at == objects_.end() ? nullptr : &at->second->body;
    if (TRY(is_rebinding(*kind, present, object.body)))
        object.updated_at_ms = at->second->updated_at_ms;
    else if (kind->may_follow != nullptr && !kind->may_follow(present, object.body))
        return make_error(Errc::conflict, "the ", kind->noun, " was changed at the same time; send it again");
    if (at != objects_.end()) {
        object.created_at_ms = at->second->created_at_ms;
        others--;
        bytes -= object_bytes(name, at->second->body);
    }
    if (others >= kind->count_max) {
        return make_error(Errc::too_large, "there are ", others, " ", kind->nouns,
                          ", which is the limit: drop some first");
    }
    if (bytes > kind->bytes_max) {
        return make_error(Errc::too_large, "all ", kind->nouns, " together are limited to ",
                          kind->bytes_max / limits::mib, " MiB: drop some first");
    }
    total = {others + 1, bytes};
    has_replaced_ |= present != nullptr && !kind->is_bookkeeping;
    objects_.put({name, std::make_shared<const CatalogObject>(std::move(object))});
    return changed(name);
}

Result<RowWrite> ObjectStore::drop(const log::ObjectDrop& section) {
    const CatalogKind* kind = TRY(known_kind(section.kind, 0));
    const ObjectName name{section.kind, section.name};
    const auto at = objects_.find(name);
    if (at == objects_.end()) return no_object(*kind, section.name);
    totals_[section.kind].count--;
    totals_[section.kind].bytes -= object_bytes(name, at->second->body);
    has_replaced_ |= !kind->is_bookkeeping;
    objects_.erase(name);
    return changed(name);
}

bool ObjectStore::is_stored_apart(const ObjectName& name) const {
    return format_ < since::catalog_objects && name.first == log::saved_query_kind_name;
}

RowWrite ObjectStore::changed(const ObjectName& name) {
    snapshot_.reset();
    changed_.insert(name);
    const auto at = objects_.find(name);
    return [name, object = at == objects_.end() ? nullptr : at->second, is_apart = is_stored_apart(name)](
               store::Database& database) { return write_object_row(database, name, object.get(), is_apart); };
}

RowWrite ObjectStore::raise_format(Format to) {
    CHECK(to > format_);
    if (format_ >= since::catalog_objects) {  // only the oldest format keeps saved queries in a place of their own
        format_ = to;
        return [](store::Database&) { return Status(); };
    }
    for (const auto& [name, object] : objects_)
        changed_.insert(name);
    for (const ObjectName& name : changed_)  // also those that were dropped since the last checkpoint
        if (is_stored_apart(name)) moved_keys_.push_back(apart_prefix + name.second);
    format_ = to;
    return [](store::Database& database) {
        return database.exec("INSERT INTO _catalog_objects(kind, name, created_at, updated_at, m0, m1) SELECT " +
                             store::quote_text(log::saved_query_kind_name) +
                             ", name, created_at, updated_at, nullif(sql, ''), nullif(description, '') FROM _queries; "
                             "DELETE FROM _queries");
    };
}

Status ObjectStore::collect(stream::StateChanges& changes) {
    for (std::string& key : std::exchange(moved_keys_, {}))
        TRY(changes.add({std::move(key), std::nullopt}));
    for (const ObjectName& name : std::exchange(changed_, {})) {
        const bool is_apart = is_stored_apart(name);
        stream::StateChange change{is_apart ? apart_prefix + name.second
                                            : object_prefix + name.first + '\0' + name.second};
        if (const auto at = objects_.find(name); at != objects_.end())
            change.value = encode_object(*TRY(known_kind(name.first, 0)), *at->second, is_apart);
        TRY(changes.add(std::move(change)));
    }
    return {};
}

std::shared_ptr<const ObjectMap> ObjectStore::snapshot() {
    if (!snapshot_) snapshot_ = std::make_shared<const ObjectMap>(objects_);
    return snapshot_;
}

}  // namespace weir::apply
