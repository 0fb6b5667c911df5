#include "definitions/claims.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "binder/companions.h"
#include "definitions/kinds/kinds.h"

#include <algorithm>
#include <cstddef>
#include <variant>

namespace weir::apply {
namespace {

constexpr std::size_t claims_max = 20'000;
constexpr std::size_t shard_records_max = 1'000;  // removed shards keep theirs

CatalogKind directory_kind(const char* name, const char* noun, const char* nouns, std::size_t count_max,
                           const std::vector<const char*>& members) {
    CatalogKind kind{.name = name, .noun = noun, .nouns = nouns, .members = {}, .count_max = count_max};
    for (const char* member : members)
        kind.members.push_back({.name = member, .bytes_max = 8 * limits::kib});
    kind.bytes_max = 64 * limits::mib;
    return kind;
}

}  // namespace

Claim decode_claim(std::string_view key, const ObjectBody& body) {
    return {std::string(key.substr(0, key.find('/'))), body[3],
            static_cast<NameType>(leading_number<std::uint64_t>(body[2])),
            ShardId(leading_number<std::uint16_t>(body[0])), leading_number<std::uint64_t>(body[1])};
}

const ObjectBody* body_in(const ObjectMap& objects, const std::string& kind, const std::string& name) {
    const auto at = objects.find({kind, name});
    return at == objects.end() ? nullptr : &at->second->body;
}

Companions claimed_companions(const ObjectMap& objects, const std::string& name) {
    const std::string key = Claim{{}, name}.key();
    const ObjectBody* body = body_in(objects, claim_kind_name, key);
    return body == nullptr ? Companions() : companions_of(decode_claim(key, *body).type);
}

CatalogKinds directory_kinds() {
    CatalogKind shard = directory_kind(shard_kind_name, "shard", "shards that were ever added", shard_records_max,
                                       {"revision", "phase", "cluster_id", "nodes"});
    shard.may_follow = [](const ObjectBody* present, const ObjectBody& next) {
        return leading_number<std::uint64_t>(next[0]) ==
               (present == nullptr ? 0 : leading_number<std::uint64_t>((*present)[0])) + 1;
    };
    return {directory_kind(claim_kind_name, "name outside of shard 0", "names outside of shard 0", claims_max,
                           {"shard", "epoch", "type", "spelling"}),
            directory_kind(epoch_kind_name, "epoch", "epochs", 1, {"epoch"}), shard};
}

std::string Claim::key() const {
    return concat(kind, '/', kind.empty() ? lower_ascii(name) : name);
}

log::ObjectPut Claim::take() const {
    return {claim_kind_name,
            key(),
            {std::to_string(shard.value), std::to_string(epoch), std::to_string(static_cast<int>(type)), name}};
}

log::ObjectPut Claim::release() const {
    log::ObjectPut put = take();
    put.body.back().clear();
    return put;
}

std::vector<Claim> claims_in(const ObjectMap& objects) {
    std::vector<Claim> claims;
    for (const auto& [key, object] : objects_of(objects, *find_catalog_kind(claim_kind_name)))
        claims.push_back(decode_claim(key, object->body));
    return claims;
}

std::vector<Claim> names_in(const Definitions& definitions, ShardId shard) {
    std::vector<Claim> names;
    const auto add = [&](const std::string& name, NameType type) { names.push_back({{}, name, type, shard}); };
    for (const auto& stream : definitions.streams)
        add(stream.name, stream.value->is_table() ? NameType::table : NameType::stream);
    for (const auto& view : definitions.views)
        if (definitions.streams.find(view.name) == nullptr) add(view.name, NameType::view);
    for (const Definitions::Loose& loose : definitions.loose)
        if (definitions.streams.find(loose.name) == nullptr && definitions.views.find(loose.name) == nullptr)
            add(loose.name, loose.kind == log::ObjectKind::view ? NameType::view : NameType::stream);
    for (const CatalogKind& kind : catalog_kinds()) {
        if (!kind.is_claimed) continue;
        for (const auto& object : objects_of(*definitions.objects, kind))
            names.push_back({kind.name, std::string(object.first), NameType::object, shard});
    }
    return names;
}

std::uint64_t epoch_in(const ObjectMap& objects) {
    const ObjectBody* body = body_in(objects, epoch_kind_name, epoch_kind_name);
    return body == nullptr ? unclaimed_epoch + 1 : leading_number<std::uint64_t>((*body)[0]);
}

log::ObjectPut raise_epoch(std::uint64_t to) {
    return {epoch_kind_name, epoch_kind_name, {std::to_string(to)}};
}

Error claimed_by(const Claim& claim) {
    return {Errc::already_exists, concat("the name ", claim.name, " is taken in shard ", claim.shard.value)};
}

Error not_empty(const std::vector<Claim>& held) {
    return {Errc::conflict, concat("shard ", held.front().shard.value, " still has ", held.front().name,
                                   held.size() > 1 ? concat(" and ", held.size() - 1, " more") : "",
                                   ", and only an empty shard can be removed: drop what it has first")};
}

Status check_unclaimed(const ObjectMap& objects, const Claim& wanted) {
    const std::string key = wanted.key();
    const ObjectBody* body = body_in(objects, claim_kind_name, key);
    return body == nullptr ? Status() : Status(claimed_by(decode_claim(key, *body)));
}

Companions companions_in(const Definitions& definitions, const std::string& name) {
    const bool is_flow = definitions.views.find(name) != nullptr;
    if (definitions.streams.find(name) != nullptr) return companions_of(NameType::stream, is_flow);
    return is_flow ? companions_of(NameType::view) : claimed_companions(*definitions.objects, name);
}

Status check_companions(const std::string& name, Companions wanted, const FindCompanions& find) {
    for (const std::string_view suffix : {sql::dead_letters_suffix, sql::late_suffix}) {
        const bool is_late = suffix == sql::late_suffix;
        const auto takes_it = [is_late](Companions of) { return is_late ? of.has_late_rows : of.has_dead_letters; };
        const std::string what = is_late ? "late rows" : "dead letters";
        const std::string stem = name.substr(0, name.size() - std::min(name.size(), suffix.size()));
        if (sql::companion_suffix(name) == suffix && takes_it(find(stem)))
            return make_error(Errc::invalid_argument, "the name ", name, " is reserved for the ", what, " of ", stem,
                              ": choose another");
        if (const std::string longer = concat(name, suffix); takes_it(wanted) && find(longer).exists)
            return make_error(Errc::invalid_argument, name, " needs the name ", longer, " for its ", what,
                              ", and that is taken: drop it first, or choose another name");
    }
    return {};
}

}  // namespace weir::apply
