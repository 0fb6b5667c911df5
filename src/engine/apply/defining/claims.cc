// Checks that a new name is free in all shards, and applies the entries that claim and release names
// (definitions/claims.h).
#include "definitions/claims.h"

#include "apply/applier.h"
#include "apply/detail/state.h"
#include "base/number_text.h"
#include "definitions/masked_names.h"
#include "definitions/plain_view.h"
#include "sql/stream_statements.h"

#include <algorithm>
#include <cstddef>

namespace weir::apply {
namespace {

constexpr std::size_t shard_members = 4, claim_members = 4;

Companions defined_companions(log::ObjectKind kind, const std::string& statement) {
    if (kind == log::ObjectKind::view) return companions_of(NameType::view);
    const auto create = sql::parse_as<sql::CreateStream>(statement);
    return companions_of(NameType::stream, create && create.value().query);
}

}  // namespace

// Before format 4 no name has a companion's suffix, so nothing is refused that version 0.2 accepts.
Status Applier::check_beside(const std::string& name, Companions wanted) const {
    return check_companions(name, wanted, [this](const std::string& other) {
        const CatalogRecord* named = names_.find(other);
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
    if (put.kind == masked_name_kind_name && !put.body.empty()) {
        if (const std::optional<ObjectName> removed = removed_masked_name(objects_.all(), put))
            TRY(change_objects(objects_.drop({removed->first, removed->second})));
        if (put.body[0].empty()) return {};
    }
    const CatalogKind* kind = find_catalog_kind(put.kind);
    if (kind != nullptr && kind->is_claimed && body_in(objects_.all(), put.kind, put.name) == nullptr)
        TRY(check_new_name(put.kind, put.name, put.claim_epoch));
    if (put.kind == plain_view_kind_name && body_in(objects_.all(), put.kind, put.name) == nullptr) {
        if (const CatalogRecord* named = names_.find(put.name)) return name_taken(named->kind, named->name, put.name);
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
    if (wanted.kind.empty() ? names_.find(wanted.name) != nullptr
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
