//   to shard 0:     a digest of the asker's subjects | the ids of its schemas, each as a text
//   its answer:     differs u8; if so, {kind | name | count u8, members}: the schemas that the asker lacks, then all
//                   subjects
//   from shard 0:   empty; the answer comes when the copy is done
#include "statement/schemas.h"

#include "definitions/registry.h"
#include "os/digest.h"
#include "os/thread.h"
#include "statement/freshness.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

constexpr std::chrono::seconds copy_every{2};
constexpr std::chrono::seconds fetch_patience{5};
constexpr std::chrono::seconds spread_patience{15};
constexpr int copy_attempts_max = 5;

auto registry_objects(const apply::ObjectMap& objects, const char* kind) {
    return apply::objects_of(objects, *apply::find_catalog_kind(kind));
}

// Without the revision, which counts in each shard's own log.
void write_object(WireWriter& out, const char* kind, std::string_view name, const apply::ObjectBody& body) {
    out.bytes(kind);
    out.bytes(name);
    out.u8(static_cast<std::uint8_t>(body.size() - 1));
    for (std::size_t i = 1; i < body.size(); ++i)
        out.bytes(body[i]);
}

std::string all_subjects(const apply::ObjectMap& objects) {
    std::string bytes;
    WireWriter out(bytes);
    for (const auto& [name, subject] : registry_objects(objects, apply::subject_kind_name))
        write_object(out, apply::subject_kind_name, name, subject->body);
    return bytes;
}

std::string subjects_digest(std::string_view subjects) {
    return os::hex_of(os::Sha256().of(subjects));
}

// Each put names the revision that this node had before it asked, so an old answer never replaces a newer one.
// Errors: conflict then.
Status copy_once(const Context& context) {
    const auto objects = context.catalog.snapshot()->objects;
    std::string call;
    WireWriter out(call);
    out.bytes(subjects_digest(all_subjects(*objects)));
    for (const auto& [id, schema] : registry_objects(*objects, apply::schema_kind_name))
        out.bytes(id);
    const auto answer = context.shards->ask(cluster::first_shard, cluster::ShardCall::schemas, call, fetch_patience);
    if (!answer) return cluster::failed_in(cluster::first_shard, answer.error());
    WireReader in(answer.value());
    if (in.u8() == 0) return {};
    std::map<apply::ObjectName, apply::ObjectBody> wanted;  // "schema" sorts before "subject", which refers to it
    for (const auto& [name, subject] : registry_objects(*objects, apply::subject_kind_name))
        wanted[{apply::subject_kind_name, std::string(name)}].resize(subject->body.size());  // empty: dropped
    while (!in.at_end()) {
        apply::ObjectBody& body = wanted[apply::ObjectName{in.bytes(), in.bytes()}];
        body.resize(std::size_t{in.u8()} + 1);
        std::generate(body.begin() + 1, body.end(), [&in] { return in.bytes(); });
    }
    for (auto& [name, body] : wanted) {
        const apply::CatalogKind* kind = apply::find_catalog_kind(name.first);
        if (!in.ok() || kind == nullptr || kind->members.size() != body.size()) return malformed_call();
        const auto present = objects->find(name);
        if (present != objects->end()) body[0] = present->second->body[0];
        if (present == objects->end() || present->second->body != body)
            TRY(context.catalog.put_object(*kind, name.second, std::move(body)));
    }
    return {};
}

}  // namespace

Status copy_schemas(const Context& context) {
    if (!cluster::is_sharded(context.shards) || context.shards->own() == cluster::first_shard) return {};
    TRY(check_ready(context));
    for (int attempt = 1;; ++attempt) {
        (void)catch_up_with_leader(context);
        Status copied = copy_once(context);
        if (copied || copied.error().code != Errc::conflict || attempt == copy_attempts_max) return copied;
    }
}

Status spread_schemas(const Context& context, std::string_view subject) {
    if (!cluster::is_sharded(context.shards)) return {};
    std::vector<std::pair<ShardId, std::string>> asked;
    for (const ShardId shard : cluster::other_shards(*context.shards))
        asked.emplace_back(shard, "");
    const auto answers = cluster::ask_each(*context.shards, cluster::ShardCall::schemas, asked, spread_patience);
    const auto directory = context.shards->directory();
    const auto* owner = directory->owner(apply::stream_of_subject(subject));
    if (owner == nullptr) owner = directory->owner(apply::topic_of_record_subject(subject));
    for (std::size_t i = 0; i < asked.size(); ++i) {
        if (answers[i] || owner == nullptr || owner->shard != asked[i].first) continue;
        return make_error(Errc::not_leader, "the registry has the change, but its stream in shard ", owner->shard.value,
                          " does not have it yet: ", answers[i].error().detail);
    }
    return {};
}

Result<std::string> answer_schemas(const Context& context, std::string_view bytes) {
    if (context.shards->own() != cluster::first_shard) {
        TRY(copy_schemas(context));
        return std::string();
    }
    TRY(check_ready(context));
    if (!catch_up_with_leader(context).is_current()) return Error{Errc::not_leader, "shard 0 has no leader"};
    const auto objects = context.catalog.snapshot()->objects;
    const std::string subjects = all_subjects(*objects);
    WireReader in(bytes);
    const bool differs = in.bytes() != subjects_digest(subjects);
    std::string answer;
    WireWriter out(answer);
    out.u8(differs ? 1 : 0);
    if (!differs) return answer;
    std::set<std::string_view> known;
    while (!in.at_end())
        known.insert(in.bytes());
    for (const auto& [id, schema] : registry_objects(*objects, apply::schema_kind_name))
        if (!known.contains(id)) write_object(out, apply::schema_kind_name, id, schema->body);
    return answer + subjects;
}

SchemaCopier::SchemaCopier(const Context& context, std::string node) {
    if (context.shards == nullptr || context.shards->own() == cluster::first_shard) return;
    thread_ = os::start_thread("weir-schemas", [this, &context, self = std::move(node)] {
        for (; !stop_.closed(); stop_.wait_for(copy_every))
            if (context.leader() == self) (void)copy_schemas(context);
    });
}

}  // namespace weir::statement
