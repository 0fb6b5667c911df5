#include "statement/read_versions.h"

#include "base/reason.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/plain_view.h"
#include "definitions/tables.h"
#include "statement/visible.h"
#include "statement/writing/table_rows.h"
#include "store/reader.h"

#include <set>
#include <utility>

namespace weir::statement {
namespace {

Result<std::unique_ptr<store::Reader>> open_versions(const Context& context) {
    shard::Handle& home = context.catalog.home();
    if (home.disk_hangs()) return Error{Errc::io, "the disk does not respond"};
    return store::Reader::open(home.data_dir() + "/view.db", [] { return std::int64_t{0}; });
}

// m3 and m4 of a deletion are its count and its relation.
Result<std::string> version_in(store::Reader& reader, ObjectId relation) {
    std::string version;
    TRY(reader.query_internal(
        "SELECT (SELECT sum(end_offset) FROM main._ends WHERE stream = ?1 AND partition >= 0), (SELECT max(name) FROM "
        "main._catalog_objects WHERE kind = ?2 AND m3 <> '0' AND m4 = CAST(?1 AS TEXT))",
        [&version](const std::vector<store::Value>& row) { version = concat(row[0].integer, ' ', row[1].text); },
        {store::Value::of(static_cast<std::int64_t>(relation.packed())),
         store::Value::of(std::string_view(apply::deletion_kind_name))}));
    return version;
}

// Returns what version_in() would for each relation that has events or deletions, by its packed id.
Result<std::map<std::uint64_t, std::string>> all_versions_in(store::Reader& reader) {
    std::map<std::uint64_t, std::string> versions;
    TRY(reader.query_internal(
        "SELECT id, sum(events), max(deletion) FROM (SELECT stream AS id, end_offset AS events, NULL AS deletion FROM "
        "main._ends WHERE partition >= 0 UNION ALL SELECT CAST(m4 AS INTEGER), 0, name FROM main._catalog_objects "
        "WHERE kind = ?1 AND m3 <> '0') GROUP BY id",
        [&versions](const std::vector<store::Value>& row) {
            versions[static_cast<std::uint64_t>(row[0].integer)] = concat(row[1].integer, ' ', row[2].text);
        },
        {store::Value::of(std::string_view(apply::deletion_kind_name))}));
    return versions;
}

struct Behind {
    std::set<ObjectId> ids = {};
    bool has_other_shard = false;
};

// Returns the relations whose changes can change this one.
Behind relations_behind(const Context& context, const std::string& relation) {
    const auto present = context.catalog.snapshot();
    Behind behind;
    for (const std::string& written : tables_behind("SELECT 1 FROM " + sql::quoted_name(relation), *present->objects)) {
        const std::string name = present->declared_name(written);
        if (const record::StreamPtr source = present->source(name))
            behind.ids.insert(source->id);
        else if (!name.starts_with("sys.") && !apply::find_plain_view(*present->objects, name))
            behind.has_other_shard = cluster::is_sharded(context.shards);
    }
    const auto flows = present->flows_in_order();
    for (auto flow = flows.rbegin(); flow != flows.rend(); ++flow)
        if (behind.ids.contains((*flow)->id)) behind.ids.insert((*flow)->sources.begin(), (*flow)->sources.end());
    return behind;
}

Error changed_since_read(const std::string& relation) {
    return with_reason(Reason::row_changed,
                       make_error(Errc::conflict, "could not serialize access: ", relation,
                                  " has changed since this transaction read it. Run the transaction again. If it "
                                  "changes all the time, use READ COMMITTED, and SELECT ... FOR UPDATE for the rows "
                                  "that must not change"));
}

}  // namespace

Result<std::string> present_version(const Context& context, ObjectId relation) {
    return version_in(*TRY(open_versions(context)), relation);
}

Status ReadVersions::note(const Context& context, std::span<const std::string> relations, std::int64_t timeout_ms) {
    // The statement will wait for the same writes, which must not count as later changes.
    TRY(wait_for_writes(context, {.text = {}, .committed = context.catalog.home().committed()}, timeout_ms));
    std::set<ObjectId> tables;
    for (const auto present = context.catalog.snapshot(); const auto& stream : present->streams)
        if (stream.value->is_table()) tables.insert(stream.value->id);
    const auto reader = TRY(open_versions(context));
    if (statements_ == 0) first_versions_ = TRY(all_versions_in(*reader));
    ++statements_;
    for (const std::string& relation : relations) {
        const Behind behind = relations_behind(context, relation);
        if (behind.has_other_shard) elsewhere_ = relation;
        for (const ObjectId id : behind.ids)
            if (!reads_.contains(id))
                reads_.emplace(id, Read{relation, tables.contains(id), TRY(version_in(*reader, id)), statements_});
    }
    return {};
}

void ReadVersions::forget(const Context& context, const std::string& stream) {
    const auto present = context.catalog.snapshot();
    if (const record::StreamPtr found = present->stream(present->declared_name(stream))) reads_.erase(found->id);
}

Status ReadVersions::check_repeatable(const Context& context, std::span<const std::string> relations) const {
    if (statements_ <= 1) return {};
    const auto reader = TRY(open_versions(context));
    bool is_newer = false;  // the query may have seen something that the first statement could not
    for (const std::string& relation : relations)
        for (const ObjectId id : relations_behind(context, relation).ids) {
            const auto read = reads_.find(id);
            if (read == reads_.end()) continue;
            const std::string version = TRY(version_in(*reader, id));
            if (read->second.statement < statements_ && version != read->second.version)
                return changed_since_read(relation);
            const auto first = first_versions_.find(id.packed());
            is_newer |= read->second.statement == statements_ &&
                        version != (first != first_versions_.end() ? first->second : "0 ");
        }
    // Then the snapshot must be of the present, so the earlier results must still hold.
    for (const auto& [id, read] : reads_)
        if (is_newer && read.statement < statements_ && read.version != TRY(version_in(*reader, id)))
            return changed_since_read(read.relation);
    return {};
}

Status ReadVersions::check_commit(const Context& context, const auth::Caller& caller, bool is_serializable,
                                  std::span<HeldRows> held) const {
    if (!elsewhere_.empty())
        return make_error(Errc::unsupported, "this transaction has read ", elsewhere_,
                          ", which is in another shard, so its isolation level cannot be kept, and nothing was "
                          "stored. Connect to a node of that shard, or use READ COMMITTED with SELECT ... FOR UPDATE");
    const Request request{.text = {}, .arrived_us = context.clock.monotonic_us()};
    EachRow none;
    TRY(begin_reading({context, caller, request, none}));
    const auto reader = TRY(open_versions(context));
    for (const auto& [id, read] : reads_) {
        if (!read.is_table && !is_serializable) continue;
        if (read.version != TRY(version_in(*reader, id))) return changed_since_read(read.relation);
        for (HeldRows& rows : held)
            if (rows.id == id) rows.read_version = read.version;
    }
    return {};
}

}  // namespace weir::statement
