#include "apply/claims.h"

#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/kinds/kinds.h"
#include "apply/plain_view.h"
#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "sql/stream_statements.h"

#include <algorithm>
#include <cstddef>
#include <variant>

namespace weir::apply {
namespace {

constexpr std::size_t claims_max = 20'000;
constexpr std::size_t shard_records_max = 1'000;  // removed shards keep theirs
constexpr std::size_t shard_members = 4, claim_members = 4;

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

Companions defined_companions(log::ObjectKind kind, const std::string& statement) {
    if (kind == log::ObjectKind::view) return companions_of(NameType::view);
    const auto create = sql::parse_as<sql::CreateStream>(statement);
    return companions_of(NameType::stream, create && create.value().query);
}

CatalogKind directory_kind(const char* name, const char* noun, const char* nouns, std::size_t count_max,
                           const std::vector<const char*>& members) {
    CatalogKind kind{.name = name, .noun = noun, .nouns = nouns, .members = {}, .count_max = count_max};
    for (const char* member : members)
        kind.members.push_back({.name = member, .bytes_max = 8 * limits::kib});
    kind.bytes_max = 64 * limits::mib;
    return kind;
}

}  // namespace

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

// Before format 4 no name has a companion's suffix, so nothing is refused that version 0.2 accepts.
Status Applier::check_beside(const std::string& name, Companions wanted) const {
    return check_companions(name, wanted, [this](const std::string& other) {
        const CatalogRecord* named = catalog_named(other);
        if (named == nullptr) return claimed_companions(objects_.all(), other);
        return defined_companions(named->kind, named->statement);
    });
}

Status Applier::check_new_definition(const log::CatalogPut& put) const {
    TRY(check_new_name({}, put.name, put.claim_epoch));
    return check_beside(put.name, defined_companions(put.kind, put.statement));
}

Status Applier::check_new_name(const std::string& kind, const std::string& name, std::uint64_t claim_epoch) const {
    if (claim_epoch != 0 && claim_epoch < epoch_in(objects_.all()))
        return make_error(Errc::cancelled, "the claim to the name ", name, " has lapsed; send the statement again");
    if (kind.empty()) TRY(check_no_plain_view(objects_.all(), name));
    return check_unclaimed(objects_.all(), {kind, name});
}

Status Applier::put_object(const log::ObjectPut& put, std::int64_t append_ms) {
    if (put.kind == claim_kind_name && put.body.size() == claim_members) return put_claim(put, append_ms);
    if (put.kind == shard_kind_name && put.body.size() == shard_members) return put_shard(put, append_ms);
    if (put.kind == epoch_kind_name &&
        (put.body.empty() || leading_number<std::uint64_t>(put.body[0]) <= epoch_in(objects_.all())))
        return {};
    const CatalogKind* kind = find_catalog_kind(put.kind);
    if (kind != nullptr && kind->is_claimed && body_in(objects_.all(), put.kind, put.name) == nullptr)
        TRY(check_new_name(put.kind, put.name, put.claim_epoch));
    if (put.kind == plain_view_kind_name && body_in(objects_.all(), put.kind, put.name) == nullptr) {
        if (const CatalogRecord* named = catalog_named(put.name)) return name_taken(named->kind, named->name, put.name);
        TRY(check_new_name({}, put.name, 0));
    }
    return change_objects(objects_.put(put, append_ms));
}

Status Applier::put_claim(const log::ObjectPut& put, std::int64_t append_ms) {
    Claim wanted = decode_claim(put.name, put.body);
    const ObjectBody* body = body_in(objects_.all(), put.kind, put.name);
    const Claim present = body == nullptr ? Claim{{}, {}} : decode_claim(put.name, *body);
    if (wanted.name.empty()) {
        if (body == nullptr || present.shard != wanted.shard || present.epoch >= wanted.epoch) return {};
        return change_objects(objects_.drop({put.kind, put.name}));
    }
    if (body != nullptr && present.shard != wanted.shard) return claimed_by(present);
    if (wanted.kind.empty() ? names_.contains(wanted.name)
                            : body_in(objects_.all(), wanted.kind, wanted.name) != nullptr)
        return claimed_by({wanted.kind, wanted.name});
    if (body == nullptr && wanted.kind.empty()) TRY(check_beside(wanted.name, companions_of(wanted.type)));
    if (wanted.kind.empty()) TRY(check_no_plain_view(objects_.all(), wanted.name));
    const ObjectBody* record = body_in(objects_.all(), shard_kind_name, put.body[0]);
    if (record == nullptr || (*record)[1] != shard_ready)
        return make_error(Errc::conflict, "shard ", put.body[0], " takes no new names now: see `weir shard ls`");
    wanted.epoch = std::max(wanted.epoch, present.epoch);
    return change_objects(objects_.put(wanted.take(), append_ms));
}

Status Applier::put_shard(const log::ObjectPut& put, std::int64_t append_ms) {
    std::vector<Claim> held = claims_in(objects_.all());
    std::erase_if(held,
                  [&put](const Claim& claim) { return claim.shard.value != leading_number<std::uint64_t>(put.name); });
    if (put.body[1] == shard_removed && !held.empty()) return not_empty(held);
    TRY(change_objects(objects_.put(put, append_ms)));
    if (put.body[1] != shard_lost) return {};
    for (const Claim& claim : held)
        TRY(change_objects(objects_.drop({claim_kind_name, claim.key()})));
    return {};
}

}  // namespace weir::apply
