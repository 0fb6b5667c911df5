#include "cluster/directory.h"

#include "base/crc32c.h"
#include "base/message.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "cluster/hello.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::cluster {
namespace {

using ShardPhase = ShardRecord::Phase;

constexpr std::array<std::string_view, 3> phase_words = {apply::shard_forming, apply::shard_ready,
                                                         apply::shard_removed};

Error damaged_directory() {
    return {Errc::corrupt, "the directory of shards cannot be read"};
}

Members nodes_or_none(std::string_view list) {
    Result<Members> nodes = Members::parse(list);
    return nodes ? std::move(nodes).value() : Members();
}

// Of two that have as many streams, the name decides, so that streams that are created at once do not all meet.
ShardId emptiest_shard(const Directory& directory, std::string_view name, const std::vector<ShardId>& usable) {
    std::map<ShardId, std::size_t> counts;
    for (const auto& entry : directory.names)
        if (entry.value.type != apply::NameType::view) counts[entry.value.shard]++;
    std::size_t fewest = SIZE_MAX;
    std::vector<ShardId> best;
    for (const ShardId shard : usable) {
        if (counts[shard] < fewest) best.clear();
        fewest = std::min(fewest, counts[shard]);
        if (counts[shard] == fewest) best.push_back(shard);
    }
    return best.empty() ? ShardId() : best[crc32c(0, name) % best.size()];
}

void shard_records_fields(auto& wire, auto& shards) {
    wire.list(shards, [&](auto& shard) {
        wire(shard.id, shard.phase, shard.revision, shard.cluster_id);
        wire.coded(shard.nodes, &Members::text,
                   [](std::string_view list) { return Result<Members>(nodes_or_none(list)); });
    });
}

void directory_fields(auto& wire, auto& shards, auto& claims) {
    wire.coded(shards, encode_shards, decode_shards);
    wire.list(claims, [&](auto& claim) { wire(claim.kind, claim.name, claim.type, claim.shard, claim.epoch); });
}

}  // namespace

log::ObjectPut ShardRecord::next_revision() const {
    return {apply::shard_kind_name,
            std::to_string(id.value),
            {std::to_string(revision + 1), std::string(phase_words.at(static_cast<std::size_t>(phase))), cluster_id,
             nodes.text()}};
}

ShardRecords shards_in(const apply::ObjectMap& objects) {
    ShardRecords shards;
    for (const auto& named : apply::objects_of(objects, *apply::find_catalog_kind(apply::shard_kind_name))) {
        const apply::ObjectBody& body = named.second->body;
        const auto word = std::find(phase_words.begin(), phase_words.end() - 1, body[1]);  // any other: removed
        const auto phase = static_cast<ShardPhase>(word - phase_words.begin());
        shards.push_back({ShardId(leading_number<std::uint16_t>(named.first)), phase,
                          leading_number<std::uint64_t>(body[0]), body[2], nodes_or_none(body[3])});
    }
    std::ranges::sort(shards, {}, &ShardRecord::id);
    return shards;
}

std::string encode_shards(const ShardRecords& shards) {
    std::string bytes;
    MessageWriter out(bytes);
    shard_records_fields(out, shards);
    return bytes;
}

Result<ShardRecords> decode_shards(std::string_view bytes) {
    MessageReader in(bytes);
    ShardRecords shards;
    shard_records_fields(in, shards);
    for (const ShardRecord& shard : shards)
        in.require(shard.phase <= ShardPhase::removed && (shard.id == ShardId() || is_random_id(shard.cluster_id)));
    if (!in.ok()) return damaged_directory();
    return shards;
}

const ShardRecord* find_shard(const ShardRecords& shards, ShardId id) {
    const auto at = std::ranges::find(shards, id, &ShardRecord::id);
    return at == shards.end() ? nullptr : &*at;
}

void put_shard(ShardRecords& shards, ShardRecord record) {
    const auto at = std::ranges::lower_bound(shards, record.id, {}, &ShardRecord::id);
    if (at != shards.end() && at->id == record.id)
        *at = std::move(record);
    else
        shards.insert(at, std::move(record));
}

Directory Directory::of(ShardRecords records, std::vector<apply::Claim> claims) {
    Directory directory{std::move(records)};
    std::map<std::string, Owner, NameLess> by_name;
    for (apply::Claim& claim : claims) {
        const Owner holder{claim.shard, claim.type, claim.epoch};
        if (claim.kind.empty())
            by_name.emplace(std::move(claim.name), holder);
        else
            directory.objects.emplace(apply::ObjectName(std::move(claim.kind), std::move(claim.name)), holder);
    }
    std::vector<NameMap<Owner>::Entry> entries;
    entries.reserve(by_name.size());
    for (const auto& [name, holder] : by_name)
        entries.push_back({name, holder});
    directory.names = NameMap<Owner>(std::move(entries));
    return directory;
}

const Directory::Owner* Directory::owner(std::string_view name) const {
    const auto* entry = names.find(name);
    return entry == nullptr ? nullptr : &entry->value;
}

const Directory::Owner* Directory::owner(std::string_view kind, std::string_view name) const {
    const auto at = objects.find(apply::ObjectName(kind, name));
    return at == objects.end() ? nullptr : &at->second;
}

std::vector<apply::Claim> Directory::claims() const {
    std::vector<apply::Claim> all;
    all.reserve(names.size() + objects.size());
    for (const auto& entry : names)
        all.push_back({{}, entry.name, entry.value.type, entry.value.shard, entry.value.epoch});
    for (const auto& [name, holder] : objects)
        all.push_back({name.first, name.second, holder.type, holder.shard, holder.epoch});
    return all;
}

Result<ShardId> Directory::place(std::string_view name, const Wish& wish, bool spreads,
                                 const std::vector<ShardId>& usable) const {
    if (const Owner* present = owner(name)) return present->shard;
    if (!wish.beside.empty()) {
        const Owner* other = owner(wish.beside);
        if (other == nullptr) return make_error(Errc::not_found, "there is no stream named ", wish.beside);
        if (wish.shard < 0 || wish.shard == other->shard.value) return other->shard;
        return make_error(Errc::conflict, wish.beside, " is in shard ", other->shard.value, ", so ", name,
                          " cannot be in shard ", wish.shard);
    }
    if (wish.shard < 0) return spreads ? emptiest_shard(*this, name, usable) : ShardId();
    const ShardId wished(static_cast<std::uint16_t>(wish.shard));
    const ShardRecord* record = find_shard(shards, wished);
    if (wished == ShardId() || (record != nullptr && record->phase == ShardPhase::ready)) return wished;
    if (record == nullptr || record->phase == ShardPhase::removed)
        return make_error(Errc::not_found, "there is no shard ", wish.shard, ": see `weir shard ls`");
    return with_reason(
        Reason::shard_unavailable,
        make_error(Errc::recovering, "shard ", wish.shard, " is still forming: see `weir shard ls`, then try again"),
        concat(wish.shard));
}

std::string Directory::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    const std::vector<apply::Claim> all = claims();
    directory_fields(out, shards, all);
    out.u32(crc32c(0, bytes));
    return bytes;
}

Result<Directory> Directory::decode(std::string_view bytes) {
    if (bytes.size() < sizeof(le32)) return damaged_directory();
    const std::string_view covered = bytes.substr(0, bytes.size() - sizeof(le32));
    if (WireReader(bytes.substr(covered.size())).u32() != crc32c(0, covered)) return damaged_directory();
    MessageReader in(covered);
    ShardRecords records;
    std::vector<apply::Claim> all;
    directory_fields(in, records, all);
    for (const apply::Claim& claim : all)
        in.require(claim.type <= apply::NameType::object);
    if (!in.ok()) return damaged_directory();
    return of(std::move(records), std::move(all));
}

}  // namespace weir::cluster
