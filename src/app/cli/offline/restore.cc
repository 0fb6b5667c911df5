#include "cli/offline/restore.h"

#include "alert/alerts.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "cli/offline/offline.h"
#include "connect/connectors.h"
#include "definitions/archive_objects.h"
#include "durable/look.h"
#include "durable/object_store.h"
#include "log/entry.h"
#include "login/stored.h"
#include "os/clock.h"
#include "os/progress.h"
#include "shard/new_log.h"

#include <algorithm>
#include <cstdio>
#include <utility>
#include <variant>

namespace weir::cli {

ProgressBar::~ProgressBar() {
    if (next_us_ != 0) std::fputs("\r\033[K", console_.err);
}

void ProgressBar::show(std::uint64_t bytes, std::uint64_t total) {
    constexpr std::uint64_t cells = 30;
    if (!console_.err_is_terminal || console_.clock->monotonic_us() < next_us_) return;
    next_us_ = console_.clock->monotonic_us() + 100'000;
    std::string line = "the server is preparing the backup";
    if (total > 0) {
        const std::uint64_t full = bytes * cells / total;
        line = concat('[', std::string(full, '#'), std::string(cells - full, '.'), "] ",
                      people_bytes(static_cast<double>(bytes)), " of ", people_bytes(static_cast<double>(total)));
    }
    std::fprintf(console_.err, "\r\033[K%s", std::string(beginning_within(line, console_.columns() - 1)).c_str());
    std::fflush(console_.err);
}

Result<shard::CopyManifest> fetch_copy(const Console& console, os::Disk& disk, const std::string& dir,
                                       const shard::AskSender& ask) {
    ProgressBar bar(console);
    const auto progress = [&bar](std::uint64_t bytes, std::uint64_t total) {
        bar.show(bytes, total);
        if (total == 0) (void)os::Progress().wait_for(1, std::chrono::milliseconds(50));
        return true;
    };
    return shard::download_copy(disk, {dir, concat("backup ", os::random_u64()), {}, {}, progress}, ask);
}

void BackupAccess::set(const std::string& kind, const std::string& name, const std::vector<std::string>* body) {
    connections.erase({kind, name});
    for (const auto connection_of : {connect::connection_of_object, alert::connection_of_object})
        if (std::string used = body != nullptr ? connection_of(kind, *body) : ""; !used.empty())
            connections[{kind, name}] = std::move(used);
    if (kind == apply::archive_kind_name && name == apply::archive_hold_name) is_held = body != nullptr;
    if (kind == apply::connection_kind && body != nullptr) requested.insert(name);
    if (kind == apply::connection_kind && body == nullptr) requested.erase(name);
    if (kind != login::key_kind && kind != login::login_kind && kind != apply::dashboard_link_kind) return;
    std::set<std::string>& names = kind == login::key_kind ? keys : kind == login::login_kind ? logins : links;
    if (body != nullptr)
        names.insert(name);
    else
        names.erase(name);
}

void tell_hold(const Console& console) {
    console.say("The copy is on hold: start a server on it, check the data, and then run `weir archive resume`.");
}

void tell_needed_connections(const Console& console, const BackupAccess& access, const std::string& data_dir) {
    std::map<std::string, std::vector<std::string>> users;
    for (const auto& [user, used] : access.connections)
        if (!access.requested.contains(used)) users[used].push_back(user.second);
    if (!access.requested.empty())
        console.say("The secrets of these connections are not restored: ",
                    printable(join_with(std::vector(access.requested.begin(), access.requested.end()), ", ")),
                    ". When the server runs, enter each again in the page, or with `weir connection set NAME`.");
    if (users.empty()) return;
    std::string list;
    for (const auto& [used, names] : users)
        append_all(list, list.empty() ? "" : ", ", used, " (for ", join_with(names, ", "), ')');
    console.say("Connections are not restored. The sinks, sources and alerts need these: ", printable(list),
                ". Add each one that the settings lack with `weir connection add NAME --data ", printable(data_dir),
                "`.");
}

Restore::Restore(os::Disk& disk, std::string data_dir, os::DirLock lock, server::Identity identity)
    : disk_(&disk), data_dir_(std::move(data_dir)), lock_(std::move(lock)), identity_(std::move(identity)) {}

Result<bool> Restore::may_begin(os::Disk& disk, const std::string& data_dir) {
    const bool has_data = TRY(disk.exists(data_dir + "/wal")) || TRY(disk.exists(data_dir + "/shards"));
    return !has_data || TRY(server::is_half_restored(disk, data_dir));
}

Result<Restore> Restore::begin(os::Disk& disk, const std::string& data_dir, const shard::CopyManifest& copy,
                               Format format, bool rejoins) {
    CHECK(format >= format_served_min);
    if (rejoins && (copy.home_id.empty() || copy.shard != ShardId()))
        return Error{Errc::invalid_argument, "--rejoin is only for shard 0 of a cluster with several shards"};
    TRY(disk.make_dirs(data_dir));
    os::DirLock lock = TRY(os::DirLock::take(data_dir));
    if (!TRY(may_begin(disk, data_dir))) {
        return make_error(Errc::conflict, data_dir,
                          " holds the data of a node: move it away, or choose another folder with --data");
    }
    server::Identity identity =
        TRY(server::make_identity(disk, data_dir, copy.hash_seed, format, copy.shard, rejoins ? copy.home_id : ""));
    return Restore(disk, data_dir, std::move(lock), std::move(identity));
}

Result<BackupAccess> Restore::read_access(const shard::CopyManifest& copy) const {
    const std::string files = incoming() + "/files";
    BackupAccess access;
    access.last_append_ms = copy.point.append_time_ms;
    if (copy.point.format >= since::stored_keys) {
        apply::SideCopy side = TRY(apply::SideCopy::make(*disk_, files));
        const auto state = TRY(stream::open_lmdb(TRY(side.state("state")), state_map_bytes));
        for (const auto& [name, object] : TRY(apply::read_objects(*state)))
            access.set(name.first, name.second, &object->body);
    }
    TRY(shard::read_rest_commands(*disk_, files, [&access](std::string_view bytes) -> Status {
        const log::Entry entry = TRY(log::decode_entry(bytes));
        access.last_append_ms = std::max(access.last_append_ms, entry.append_time_ms);
        for (const log::Section& section : entry.sections) {
            if (const auto* put = std::get_if<log::ObjectPut>(&section)) access.set(put->kind, put->name, &put->body);
            if (const auto* drop = std::get_if<log::ObjectDrop>(&section)) access.set(drop->kind, drop->name, nullptr);
        }
        return {};
    }));
    return access;
}

Result<LogIndex> Restore::install(const shard::CopyManifest& copy, const BackupAccess& access, bool holds,
                                  const std::string& history, std::vector<std::string> sections) {
    // So that the restored node does not serve everybody if its settings have no key.
    if (!access.keys.empty()) TRY(os::replace_file(*disk_, server::stored_keys_file(data_dir_), ""));
    TRY(disk_->remove_tree(data_dir_ + "/wal"));
    if (holds)
        sections.insert(sections.begin(), log::encode_section(apply::hold_section(history)));
    else if (access.is_held)
        sections.push_back(log::encode_section(log::ObjectDrop{apply::archive_kind_name, apply::archive_hold_name}));
    for (const std::string& name : access.logins)
        sections.push_back(log::encode_section(log::ObjectDrop{std::string(login::login_kind), name}));
    std::string entry;
    if (!sections.empty())
        entry = log::encode_entry_head(access.last_append_ms, static_cast<std::uint32_t>(sections.size())) +
                join_with(sections, "");
    const std::uint32_t log_number = shard::log_number_of(os::random_u64());
    return shard::install_backup(*disk_, data_dir_, copy, server::incarnation_of(identity_), log_number, entry);
}

}  // namespace weir::cli
