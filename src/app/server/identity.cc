#include "server/identity.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "obs/log.h"
#include "os/clock.h"
#include "shard/copy.h"

#include <algorithm>
#include <charconv>
#include <string_view>

namespace weir::server {
namespace {

constexpr std::string_view identity_head = "weirhouse data directory, format ";

std::string hex(std::uint64_t value) {
    return to_hex(bytes_of(beu64(value)));
}

std::string identity_file(const std::string& data_dir) {
    return data_dir + "/weir.identity";
}

std::string identity_text(const Identity& identity) {
    const bool is_first = identity.format == format_oldest && identity.directory_id.empty();
    std::string text = concat(identity_head, is_first ? 1 : static_cast<std::uint32_t>(identity.format), "\nid ",
                              identity.id, "\nhash_seed ", hex(identity.hash_seed), "\n");
    if (!identity.directory_id.empty()) text += "directory " + identity.directory_id + "\n";
    if (!identity.cluster_id.empty()) text += "cluster " + identity.cluster_id + "\n";
    if (identity.shard != ShardId()) text += concat("shard ", identity.shard.value, "\n");
    if (!identity.home_id.empty()) text += "home " + identity.home_id + "\n";
    return text;
}

// One flipped digit of the seed would turn deduplication off, and nothing else would tell.
std::string with_checksum(const std::string& text) {
    return concat(text, "crc32c ", to_hex(bytes_of(beu32(crc32c(0, text)))), "\n");
}

std::string identity_copy(const std::string& data_dir) {
    return data_dir + "/wal/identity";
}

// "": it is missing or damaged.
std::string intact_identity(os::Disk& disk, const std::string& path) {
    const Result<std::string> text = os::read_file(disk, path, 4096);
    const bool is_intact = text && text.value() == with_checksum(text.value().substr(0, text.value().rfind("crc32c ")));
    return is_intact ? text.value() : "";
}

// The copy first, so that it is never the older one.
Status save(os::Disk& disk, const std::string& data_dir, const Identity& identity) {
    const std::string text = with_checksum(identity_text(identity));
    if (TRY(disk.exists(identity_copy(data_dir)))) TRY(os::replace_file(disk, identity_copy(data_dir), text));
    return os::replace_file(disk, identity_file(data_dir), text);
}

// `identity` changes only if that is durable.
Status change_to(os::Disk& disk, const std::string& data_dir, Identity changed, Identity& identity) {
    TRY(save(disk, data_dir, changed));
    identity = std::move(changed);
    return {};
}

// The value of the line `name`, "" if there is none.
std::string value_of(std::string_view text, const std::string& name) {
    const std::size_t line = text.find('\n' + name + ' ');
    if (line == std::string_view::npos) return {};
    const std::size_t from = line + name.size() + 2;
    return std::string(text.substr(from, text.find('\n', from) - from));
}

ShardId shard_in_identity(std::string_view text) {
    return ShardId(leading_number<std::uint16_t>(value_of(text, "shard")));
}

// What the first line says; format 1 counts as 2.
Format format_of(std::string_view text) {
    if (!text.starts_with(identity_head)) return format_oldest;
    return std::max(static_cast<Format>(leading_number<std::uint32_t>(text.substr(identity_head.size()))),
                    format_oldest);
}

}  // namespace

Result<Identity> make_identity(os::Disk& disk, const std::string& data_dir, std::uint64_t hash_seed, Format format,
                               ShardId shard, const std::string& home_id) {
    const Identity identity{
        .id = cluster::new_random_id(), .hash_seed = hash_seed, .format = format, .shard = shard, .home_id = home_id};
    TRY(disk.make_dirs(data_dir));
    TRY(save(disk, data_dir, identity));
    return identity;
}

Result<Identity> load_identity(os::Disk& disk, const std::string& data_dir, const std::string& cluster_node) {
    const std::string path = identity_file(data_dir);
    const std::string advice =
        cluster_node.empty()
            ? "restore it from a backup"
            : "move the data directory away, start this node with an empty one, and run `weir node replace " +
                  cluster_node + "`";
    if (!TRY(disk.exists(path))) {
        if (TRY(disk.exists(data_dir + "/wal"))) {
            return make_error(Errc::corrupt, path, " is missing, but ", data_dir, "/wal is there: ", advice,
                              "; without it the dedup index cannot be read");
        }
        return make_identity(disk, data_dir, os::random_u64());
    }
    const std::string text = TRY(os::read_file(disk, path, 4096));
    Identity identity;
    identity.format = format_of(text);
    if (identity.format > format_newest && text == with_checksum(text.substr(0, text.rfind("crc32c ")))) {
        return make_error(Errc::unsupported, data_dir, " has data ", format_text(identity.format),
                          ", and this version reads only up to ", format_text(format_newest), ": upgrade Weirhouse");
    }
    identity.id = value_of(text, "id");
    identity.directory_id = value_of(text, "directory");
    identity.cluster_id = value_of(text, "cluster");
    identity.shard = shard_in_identity(text);
    identity.home_id = value_of(text, "home");
    const std::string seed = value_of(text, "hash_seed");
    std::from_chars(seed.data(), seed.data() + seed.size(), identity.hash_seed, 16);
    // Writing it again must give the same bytes.
    const bool has_good_ids = cluster::is_random_id(identity.id) &&
                              (identity.directory_id.empty() || cluster::is_random_id(identity.directory_id)) &&
                              (identity.cluster_id.empty() || cluster::is_random_id(identity.cluster_id));
    if (has_good_ids && text == with_checksum(identity_text(identity))) return identity;
    return make_error(Errc::corrupt, path,
                      " is not what was written there (its checksum differs), or not readable by this version: ",
                      advice, "; with another hash_seed the dedup index would know no event");
}

Status restore_identity(os::Disk& disk, const std::string& data_dir) {
    const std::string copy = intact_identity(disk, identity_copy(data_dir));
    if (copy.empty() || !intact_identity(disk, identity_file(data_dir)).empty()) return {};
    TRY(os::replace_file(disk, identity_file(data_dir), copy));
    obs::log(obs::Level::warning, "file_healed", {{"file", identity_file(data_dir)}});
    return {};
}

Status copy_identity(os::Disk& disk, const std::string& data_dir) {
    const std::string text = intact_identity(disk, identity_file(data_dir));
    if (text.empty() || text == intact_identity(disk, identity_copy(data_dir))) return {};
    return TRY(disk.exists(data_dir + "/wal")) ? os::replace_file(disk, identity_copy(data_dir), text) : Status();
}

Status allow_format(os::Disk& disk, const std::string& data_dir, Format format, Identity& identity) {
    if (format <= identity.format) return {};
    Identity raised = identity;
    raised.format = format;
    return change_to(disk, data_dir, std::move(raised), identity);
}

std::uint64_t incarnation_of(const Identity& identity) {
    if (identity.directory_id.empty()) return os::random_u64() | 1;
    std::uint64_t incarnation = 0;
    std::from_chars(identity.directory_id.data(), identity.directory_id.data() + 16, incarnation, 16);
    return incarnation;
}

Status check_log(const std::string& node, const Identity& identity, std::uint64_t incarnation) {
    return cluster::check_promises(node, identity.directory_id.substr(0, 16), incarnation == 0 ? "" : hex(incarnation),
                                   !identity.cluster_id.empty());
}

Status make_directory_id(os::Disk& disk, const std::string& data_dir, std::uint64_t incarnation, Identity& identity) {
    if (!identity.directory_id.empty() && (incarnation == 0 || incarnation == incarnation_of(identity))) return {};
    Identity with_id = identity;
    with_id.directory_id = hex(incarnation != 0 ? incarnation : os::random_u64() | 1) + hex(os::random_u64());
    return change_to(disk, data_dir, std::move(with_id), identity);
}

Status change_shard(os::Disk& disk, const std::string& data_dir, ShardId shard, Identity& identity) {
    CHECK(identity.cluster_id.empty());
    if (shard == identity.shard) return {};
    // The shard first: a directory that has one and no log does not count as empty.
    TRY(disk.remove_tree(data_dir + "/shards"));
    TRY(disk.sync_dir(data_dir));
    TRY(disk.remove_tree(data_dir + "/wal"));
    Identity changed = identity;
    changed.shard = shard;
    changed.format = std::max(changed.format, format_served_min);
    return change_to(disk, data_dir, std::move(changed), identity);
}

ShardId shard_of_directory(os::Disk& disk, const std::string& data_dir) {
    const Result<std::string> text = os::read_file(disk, identity_file(data_dir), 4096);
    return text ? shard_in_identity(text.value()) : ShardId();
}

Status enter_cluster(os::Disk& disk, const std::string& data_dir, const cluster::ClusterIdentity& shared, bool is_empty,
                     Identity& identity) {
    CHECK(!identity.directory_id.empty());
    if (!identity.cluster_id.empty() && identity.cluster_id != shared.cluster_id)
        return make_error(Errc::conflict, data_dir, " belongs to the cluster ", identity.cluster_id,
                          " and cannot join ", shared.cluster_id, ": start this node with an empty data directory");
    if (!is_empty && identity.hash_seed != shared.hash_seed)
        return make_error(Errc::conflict, data_dir,
                          " holds events that were hashed with another seed, so the cluster could not "
                          "recognise duplicates: start this node with an empty data directory");
    Identity entered = identity;
    entered.cluster_id = shared.cluster_id;
    entered.hash_seed = shared.hash_seed;
    entered.home_id = shared.home_id;
    return change_to(disk, data_dir, std::move(entered), identity);
}

Result<bool> is_half_restored(os::Disk& disk, const std::string& data_dir) {
    return TRY(disk.exists(shard::incoming_dir(data_dir))) && TRY(load_identity(disk, data_dir)).directory_id.empty();
}

Result<bool> has_only_identity(os::Disk& disk, const std::string& data_dir) {
    return TRY(disk.exists(identity_file(data_dir))) && !TRY(disk.exists(data_dir + "/wal")) &&
           !TRY(disk.exists(data_dir + "/shards"));
}

}  // namespace weir::server
